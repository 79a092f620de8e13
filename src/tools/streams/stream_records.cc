#include "tools/streams/stream_records.h"

#include <algorithm>

#include "common/limits/stream_collection.h"
#include "document/builder.h"

namespace terrane::tools {
namespace {

document::Builder FilterOfStream(const std::string& name) {
  return document::Builder().Append("_id", name);
}

absl::Status AboutStreamRecords(const absl::Status& status) {
  return Annotate(status, StrCat("the positions of streams are in ", kStreamCollection));
}

}  // namespace

absl::StatusOr<std::optional<StreamRecord>> StreamRecords::Find(const std::string& name) {
  const auto found = client_.FindOne(kStreamCollection, FilterOfStream(name).Finish(), call_);
  if (!found.ok() && !absl::IsNotFound(found.status())) return AboutStreamRecords(found.status());
  if (!found.ok() || !*found) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(StreamRecord record, StreamOfDocument(**found));
  return record;
}

absl::StatusOr<std::string> StreamRecords::Cluster() {
  const absl::StatusOr<v1::StatusResponse> status = client_.Status(call_);
  if (absl::IsPermissionDenied(status.status())) return std::string();
  TERRANE_RETURN_IF_ERROR(status.status());
  return status->cluster();
}

absl::StatusOr<std::vector<StreamRecord>> StreamRecords::List() {
  std::vector<StreamRecord> records;
  for (const auto cursor = client_.Find(kStreamCollection, {.deadline = call_.deadline});;) {
    const auto found = cursor->Next();
    if (!found.ok() && !absl::IsNotFound(found.status())) return AboutStreamRecords(found.status());
    if (!found.ok() || !*found) break;
    TERRANE_ASSIGN_OR_RETURN(records.emplace_back(), StreamOfDocument(**found));
  }
  std::sort(records.begin(), records.end(),
            [](const StreamRecord& a, const StreamRecord& b) { return a.name < b.name; });
  return records;
}

absl::StatusOr<uint32_t> StreamRecords::Claim(const StreamRecord& record) {
  v1::CreateUnshardedRequest create;
  create.set_name(kStreamCollection);
  const absl::Status created = client_.CreateUnsharded(create, call_).status();
  if (!created.ok() && !absl::IsAlreadyExists(created)) return AboutStreamRecords(created);
  const auto stored = client_.Replace(kStreamCollection, FilterOfStream(record.name).Finish(), DocumentOfStream(record),
                                      /*upsert=*/true, call_);
  if (absl::IsAlreadyExists(stored.status())) {
    return FailedPrecondition("the name ", record.name,
                              " belongs to another stream, whose scope this user may not read. Choose another --name");
  }
  if (!stored.ok()) return AboutStreamRecords(stored.status());
  TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse all, client_.ListCollections(call_));
  for (const v1::CollectionInfo& info : all.collections()) {
    if (info.collection().name() == kStreamCollection) return info.collection().id();
  }
  return Aborted(kStreamCollection, " was dropped while the stream began");
}

absl::Status StreamRecords::Store(const StreamRecord& record) {
  const auto stored = client_.Replace(kStreamCollection, FilterOfStream(record.name).Append("run", record.run).Finish(),
                                      DocumentOfStream(record), /*upsert=*/false, call_);
  if (!stored.ok() && !absl::IsNotFound(stored.status())) return Annotate(stored.status(), "cannot store the position");
  if (stored.ok() && stored->matched == 1) return absl::OkStatus();
  return Aborted("another run has taken over the stream ", record.name, ", or the stream was forgotten");
}

absl::StatusOr<bool> StreamRecords::Forget(const std::string& name) {
  const auto deleted = client_.Delete(kStreamCollection, FilterOfStream(name).Finish(), /*multi=*/false, call_);
  if (!deleted.ok() && !absl::IsNotFound(deleted.status())) return AboutStreamRecords(deleted.status());
  return deleted.ok() && *deleted == 1;
}

}  // namespace terrane::tools
