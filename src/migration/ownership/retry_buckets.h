// A bucket of retry records: those in a range of keys that have expired before a time, or that their sessions have ended. The
// outcome of a transaction over several shards is in no bucket, because a participant may still need it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/base/ids.h"
#include "migration/ownership/convert.h"
#include "storage/read_view.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// For Change.retry with retry_removed. The record itself may contain a document that a find-and-modify has returned.
inline std::string NameOfRetry(const terrane::v1::RetryRecord& record) {
  terrane::v1::RetryRecord name;
  *name.mutable_id() = record.id();
  return name.SerializeAsString();
}

// Others than its session ask for the outcome of a transaction, so that stays until it expires.
inline bool MayEndEarly(const terrane::v1::RetryRecord& record) {
  return record.decision() == terrane::v1::RetryRecord::NO_TRANSACTION;
}

// Which records the buckets of an entry have. The entry must outlive this object.
class BucketRule {
 public:
  explicit BucketRule(const terrane::v1::ExpireRetries& entry) : before_ms_(entry.before_ms()) {
    for (const terrane::v1::RetryId& id : entry.first_open()) first_open_[id.session()] = id.statement();
  }

  bool HasExpired(const terrane::v1::RetryRecord& record) const { return record.expires_ms() < before_ms_; }
  bool Removes(const terrane::v1::RetryRecord& record) const {
    if (HasExpired(record)) return !record.has_prepared();
    const auto open = first_open_.find(record.id().session());
    return open != first_open_.end() && record.id().statement() < open->second && MayEndEarly(record);
  }

 private:
  int64_t before_ms_;
  std::unordered_map<std::string_view, int64_t> first_open_;
};

// An error of `visit` ends it.
inline absl::Status VisitBucket(
    const storage::ReadView& view, CopyId copy, const terrane::v1::KeyRange& keys, const BucketRule& rule,
    absl::FunctionRef<absl::Status(const storage::RetryCursor&, const terrane::v1::RetryRecord&)> visit) {
  terrane::v1::RetryRecord record;
  const auto cursor = view.Retries(copy, FromProto(keys));
  for (; cursor->Valid(); cursor->Next()) {
    if (!record.ParseFromArray(cursor->record().data(), static_cast<int>(cursor->record().size())) ||
        !rule.Removes(record))
      continue;
    if (absl::Status status = visit(*cursor, record); !status.ok()) return status;
  }
  return cursor->status();
}

}  // namespace terrane::shard
