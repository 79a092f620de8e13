// A bucket of retry records: those in a range of keys that have expired before a time. The outcome of a transaction over several
// shards is in no bucket, because a participant may still need it.
#pragma once

#include <cstdint>
#include <string>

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

// An error of `visit` ends it.
inline absl::Status VisitBucket(
    const storage::ReadView& view, CopyId copy, const terrane::v1::KeyRange& keys, int64_t before_ms,
    absl::FunctionRef<absl::Status(const storage::RetryCursor&, const terrane::v1::RetryRecord&)> visit) {
  terrane::v1::RetryRecord record;
  const auto cursor = view.Retries(copy, FromProto(keys));
  for (; cursor->Valid(); cursor->Next()) {
    if (!record.ParseFromArray(cursor->record().data(), static_cast<int>(cursor->record().size())) ||
        record.expires_ms() >= before_ms || record.has_prepared())
      continue;
    if (absl::Status status = visit(*cursor, record); !status.ok()) return status;
  }
  return cursor->status();
}

}  // namespace terrane::shard
