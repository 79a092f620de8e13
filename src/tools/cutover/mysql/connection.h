// A connection to MySQL or MariaDB. Its session has utf8mb4, UTC, REPEATABLE READ and strict checks of values.
//
//   kUnavailable       the connection is lost, a lock was not free, or a table has just been altered: begin again
//   kUnauthenticated   the login has failed
//   kDataLoss          the server cannot send its log from this position
//   kInvalidArgument   the server refuses a value; kAlreadyExists if it is a duplicate
//   kPermissionDenied, kFailedPrecondition: all others
//
// Not thread-safe. Calls block.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/address.h"
#include "tools/relational/log_decoder.h"
#include "tools/relational/table.h"

struct st_mysql;

namespace terrane::cutover {

class Connection {
 public:
  // `patience` is the longest silence of the server.
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const relational::Address& address,
                                                          std::chrono::seconds patience = std::chrono::minutes(10));
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  absl::Status Execute(std::string_view sql);
  // The rows that the last statement has found, whether or not it has changed them.
  int64_t Matched() const;
  absl::StatusOr<std::vector<relational::Row>> Query(std::string_view sql);
  // The first cell. Empty if it is NULL or there is no row.
  absl::StatusOr<std::string> QueryCell(std::string_view sql);
  // Keeps no row in memory. Once `take` has returned false, the other rows are skipped.
  absl::Status Stream(std::string_view sql, const std::function<bool(relational::Row)>& take);
  // Asks the server unless it has just answered. OK means that the session still has its locks.
  absl::Status CheckAlive();

  // After this call, the connection only reads events.
  absl::Status StartLog(const relational::LogPosition& position);
  // Valid until the next call.
  absl::StatusOr<std::string_view> NextEvent();

  bool IsMariadb() const { return is_mariadb_; }
  // Whether the last statement has waited too long for a lock, or was the victim of a deadlock.
  bool MissedLock() const;
  // After a write has failed with kFailedPrecondition: whether the transaction continues, and other rows may pass. An
  // expression of the table can raise any error.
  bool RefusedOnlyTheRow();

 private:
  explicit Connection(st_mysql* handle) : handle_(handle) {}
  absl::Status Error() const;

  st_mysql* const handle_;
  bool is_mariadb_ = false;
  std::chrono::nanoseconds last_answer_{};
};

// Runs `body` in a transaction, and commits if it returns OK.
absl::Status InSnapshot(Connection& mysql, const std::function<absl::Status()>& body);

// 0 if the cell is no number.
int64_t NumberOf(const relational::Cell& cell);

}  // namespace terrane::cutover
