// What Commit and Prepare share. They latch all documents of a transaction and check them. They never wait for a lock,
// because only one of the two transactions can commit. Private to the transaction path.
#pragma once

#include <memory>
#include <vector>

#include "shard/transaction/transaction_path.h"
#include "shard/write/write_operation.h"
#include "shard/write_attempts.h"

namespace terrane::shard {

class TransactionWrite : public WriteOperation {
 protected:
  using Parts = google::protobuf::RepeatedPtrField<terrane::v1::WriteEntry>;
  // The request must live until the operation is answered.
  struct Changes {
    const terrane::v1::RetryId& transaction;
    uint64_t time;  // of the snapshot; for ordered inserts, which have none, the clock of their proxy
    const Parts& parts;
    bool of_several_shards;
  };

  TransactionWrite(const Core* core, CallState call, const terrane::v1::Route* route, const Changes& changes,
                   DoneCallback done)
      : WriteOperation(core, std::move(call), route, std::move(done)), changes_(changes) {}

  // Admits the request, and takes the latches of the changes and `more`. Then calls Decide.
  void Begin(std::vector<LatchName> more);
  // Ends the operation, unless it returns an error.
  virtual absl::Status Decide() = 0;

  // A message that was lost for long must not pass after "aborted" has expired.
  absl::Status CheckYoung() const;
  // `term`: that in which they are proposed. `lacks_tickets`: as in ShardCommitRequest.
  absl::Status CheckParts(Term term, bool lacks_tickets);
  // The parts as they are logged.
  Parts LoggedParts() const;
  // Turns the refusal of a write into that of a transaction.
  absl::Status ForTransaction(absl::Status refusal) const;
  // The transaction keeps its locks, unless the status is a final refusal.
  void End(absl::Status status);
  void EndLocks() const;

 private:
  bool WaitsForLocks() const override { return false; }
  absl::Status AdmitChanges();
  bool HasNewValidator(const terrane::v1::WriteEntry& part) const;
  absl::Status ValidateAgain(const terrane::v1::WriteEntry& part) const;
  absl::Status CheckPart(const terrane::v1::WriteEntry& part) const;
  // For a change that must not have happened before. Returns whether its document is new, so that it needs no snapshot.
  absl::StatusOr<bool> CheckIsFirst(const storage::ReadView& view, CopyId copy,
                                    const terrane::v1::Change& change) const;
  absl::Status CheckNewIds(const terrane::v1::WriteEntry& part) const;
  // Whether this commit deletes the document, also in an earlier piece.
  bool Deletes(CopyId copy, const DocumentPlace& place) const;

  const Changes changes_;
  std::vector<LatchName> latches_;
  std::vector<LatchName> deleted_;  // sorted, like the next one
  std::vector<LatchName> new_ids_;
  std::shared_ptr<WriteAttempts::Writing> writing_;
};

// The proxy has heard of a feature level before this shard. After this answer, it tries again.
absl::Status LevelIsComing();

}  // namespace terrane::shard
