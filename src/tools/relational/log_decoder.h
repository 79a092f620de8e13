// Decodes the events of the binary log of MySQL and MariaDB. libmariadb's decoder refuses CHAR and ENUM, and loses
// signs. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "tools/relational/log_rows.h"

namespace terrane::relational {

struct LogPosition {
  std::string file;
  int64_t offset = 0;
};

// The arguments are valid during the call.
class LogListener {
 public:
  virtual ~LogListener() = default;
  virtual void OnTransaction(const LogPosition& start) = 0;
  // Rows of other tables are skipped without being read.
  virtual bool Wants(const TableName& table) const = 0;
  // An insert has no image before, and a delete none after.
  virtual void OnRow(const LogTable& table, const LogImage* before, const LogImage* after) = 0;
  // Rows of this table have changed, but the event does not tell which.
  virtual void OnUnreadableRows(const TableName& table, std::string_view why) = 0;
  virtual void OnStatement(std::string_view database, std::string_view sql) = 0;
  // XA COMMIT ... ONE PHASE in MySQL, which logs it as no statement.
  virtual void OnOnePhaseCommit() = 0;
};

class LogDecoder {
 public:
  // Takes the next event, with header and checksum. kDataLoss: changes may have been missed, because the event is
  // damaged, has a type that the message names, or does not continue the log.
  absl::Status Read(std::string_view event, LogListener& listener);

 private:
  struct KnownTable {
    LogTable table;
    absl::Status status;  // of reading its columns
  };

  absl::Status ReadBody(std::string_view event, LogListener& listener, bool is_inner);
  absl::Status ReadFormat(std::string_view event);
  absl::Status ReadRotation(std::string_view event);
  absl::Status ReadStatement(uint8_t type, LogBytes in, LogListener& listener) const;
  absl::Status ReadTableMap(LogBytes in, const LogListener& listener);
  absl::Status ReadRows(uint8_t type, LogBytes in, LogListener& listener) const;
  absl::Status ReadPayload(LogBytes in, LogListener& listener);
  size_t FixedSize(uint8_t type) const;

  bool has_checksums_ = false;
  std::string fixed_sizes_;  // of the first part of each type of event; empty before the log's first event
  std::string file_;
  bool file_has_events_ = false;
  std::map<uint64_t, KnownTable> tables_;  // of the running transaction
};

}  // namespace terrane::relational
