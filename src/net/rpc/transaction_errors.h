// The errors of transactions. After the first three, a transaction has written nothing and may be run again. Pure.
#pragma once

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::rpc {

// `claim` names the document for its shard; 0: unknown.
inline absl::Status WriteConflict(std::string_view why, uint64_t claim = 0) {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::WRITE_CONFLICT);
  detail.set_claim(claim);
  return WithDetail(Aborted("write conflict: ", why, "; run the transaction again"), detail);
}

inline absl::Status SnapshotUnavailable(std::string_view why) {
  return WithReason(Aborted(why, "; run the transaction again"), v1::ErrorDetail::SNAPSHOT_UNAVAILABLE);
}

inline absl::Status NoSuchTransaction(std::string_view why) {
  return WithReason(Aborted("the transaction has been aborted: ", why), v1::ErrorDetail::NO_SUCH_TRANSACTION);
}

// Whether the status is one of these three.
inline bool MayRunAgain(const absl::Status& status) {
  if (!absl::IsAborted(status)) return false;
  const v1::ErrorDetail::Reason reason = ReasonOf(status);
  return reason == v1::ErrorDetail::WRITE_CONFLICT || reason == v1::ErrorDetail::SNAPSHOT_UNAVAILABLE ||
         reason == v1::ErrorDetail::NO_SUCH_TRANSACTION;
}

inline absl::Status DocumentLocked() {
  return WithReason(
      Unavailable("a transaction over several shards has locked the data, and its outcome is not known yet"),
      v1::ErrorDetail::DOCUMENT_LOCKED);
}

// `lock` names the document or the unique value for its shard.
inline absl::Status LockedByOpenTransaction(uint64_t lock) {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::DOCUMENT_LOCKED);
  detail.set_claim(lock);
  return WithDetail(Unavailable("an open transaction has locked the document, or one of its unique values"), detail);
}

inline absl::Status ChunkMoving() {
  return WithReason(Unavailable("a chunk of the transaction is moving"), v1::ErrorDetail::CHUNK_MOVING);
}

// Whether a call has ended without saying what became of its request.
inline bool IsUnanswered(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsCancelled(status);
}

// A shard's answer to a plain write that concerns other chunks too.
inline absl::Status NeedsTransaction() {
  return WithReason(InvalidArgument("this write needs a transaction, which its proxy has not begun"),
                    v1::ErrorDetail::NEEDS_TRANSACTION);
}
inline bool AsksForTransaction(const absl::Status& status) {
  return absl::IsInvalidArgument(status) && ReasonOf(status) == v1::ErrorDetail::NEEDS_TRANSACTION;
}

}  // namespace terrane::rpc
