// The tool's table in MySQL. Each cutover has two rows in it: the marker, which the tool writes in each round, and the
// gate, which the triggers of gate.h read. Further rows have the hashes of the application's triggers, the time
// up to which Terrane's writes were copied, and the ids of the cutovers that were forced back.
#pragma once

#include <string>

#include "tools/cutover/mysql/connection.h"
#include "tools/cutover/state.h"
#include "tools/relational/mapping.h"

namespace terrane::cutover {

// Not thread-safe.
class Marker {
 public:
  struct Rows {
    int64_t number = 0;
    int64_t closed_by = 0;  // the id of a cutover; 0: the gate is open; negative: the way back was forced
  };
  struct Copied {
    int64_t cutover = 0;
    int64_t until_ms = 0;  // State::CopiedBackMs
  };

  Marker(Connection& mysql, const relational::Mapping& mapping);

  // One tool runs at a time. It has the lock until its connection ends, which the server does after a minute of silence.
  // kAlreadyExists: another tool has the lock.
  absl::Status Lock(int wait_seconds);
  // Ends the connection that has the lock. A tool writes through no other one.
  absl::Status SeizeLock();
  absl::StatusOr<bool> IsLocked();
  // Adds table and rows as far as they are missing.
  absl::Status Create();
  // kFailedPrecondition: they are missing.
  absl::StatusOr<Rows> Read();
  absl::Status Claim(int64_t tool);
  // kAborted: another tool has claimed the row.
  absl::Status Write(int64_t number);
  // Waits for the transactions that have passed the gate, at most a second.
  absl::Status SetGate(int64_t closed_by);
  // Terrane stores the text of a trigger, and its users could change it there. So MySQL keeps a hash, and the tool runs no
  // other text. kFailedPrecondition: MySQL has no hash of this one.
  absl::Status Vouch(const SavedTrigger& trigger);
  absl::Status CheckVouched(const SavedTrigger& trigger);
  absl::StatusOr<bool> HasVouched();
  absl::Status ForgetVouched();
  absl::Status Remove(bool keep_gate);

  absl::Status WriteCopied(Copied copied);
  // Zeros if none was written.
  absl::StatusOr<Copied> ReadCopied();
  // Gives the gate a number that no cutover has, so tools of each version stop. The gate's triggers refuse writes until
  // they are dropped. `cutover` is 0 if it is not known.
  absl::Status SetForcedBack(int64_t cutover);
  // For a cutover that has begun. Stays true when a new one has the gate.
  absl::StatusOr<bool> WasForcedBack(int64_t cutover);

  const relational::TableName& table() const { return table_; }
  // Eight hex digits that stand for the cutover in names.
  const std::string& tag() const { return tag_; }
  // For SQL: " FROM the table WHERE it is the gate".
  std::string FromGate() const;

 private:
  std::string WhereRow(bool gate) const;
  std::string NameOfHashRow(const SavedTrigger& trigger) const;

  Connection& mysql_;
  const relational::TableName table_;
  const std::string name_, tag_;
  int64_t tool_ = 0;
};

std::string TagOf(std::string_view text);

}  // namespace terrane::cutover
