// The tool's table in MySQL. Each cutover has two rows in it: the marker, which the tool writes in each round, and the
// gate, which the triggers of gate.h read. Further rows have the hashes of the application's triggers.
#pragma once

#include <string>

#include "cutover/mysql/connection.h"
#include "cutover/state.h"
#include "relational/mapping.h"

namespace terrane::cutover {

// Not thread-safe.
class Marker {
 public:
  struct Rows {
    int64_t number = 0;
    int64_t closed_by = 0;  // the id of a cutover; 0: the gate is open
  };

  Marker(Connection& mysql, const relational::Mapping& mapping);

  // One tool runs at a time. It has the lock until its connection ends, which the server does after a minute of silence.
  // kAlreadyExists: another tool has the lock.
  absl::Status Lock(int wait_seconds);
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
  absl::Status Remove(bool keep_gate);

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
