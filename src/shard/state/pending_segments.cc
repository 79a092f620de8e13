#include "shard/state/pending_segments.h"

#include <algorithm>

#include "common/base/status.h"
#include "migration/transfer/background.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::string_view kPendingRecord = "pending_segments";

bool IsOf(const v1::IngestSegment& entry, std::optional<CopyId> copy) {
  return !copy || CopyId(entry.copy_id()) == *copy;
}

}  // namespace

std::vector<storage::SegmentFile> FilesOf(const v1::IngestSegment& segment) {
  std::vector<storage::SegmentFile> files;
  for (const v1::SegmentFile& file : segment.files()) files.push_back(storage::FromProto(file));
  return files;
}

absl::Status PendingSegments::Load(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, view.GetState(kPendingRecord));
  v1::PendingSegments record;
  if (bytes && !record.ParseFromString(*bytes))
    return DataLoss("the record '", kPendingRecord, "' of the state is damaged");
  for (const v1::IngestSegment& entry : record.segments()) Begin(entry, nullptr);
  return absl::OkStatus();
}

void PendingSegments::Begin(const v1::IngestSegment& entry, const TakeFiles& provide) {
  MutexLock lock(mutex_);
  for (const v1::SegmentFile& file : entry.files()) needed_.insert(file.name());
  segments_.push_back({entry, std::nullopt, provide});
  lock.unlock();
  if (thread_ == nullptr) thread_ = std::make_unique<Executor>("ingest", 1);
  const auto ingest = [this] {
    YieldToRequests();
    IngestNext();
  };
  if (!thread_->Post(ingest)) IngestNext();
}

std::vector<PendingSegments::Segment*> PendingSegments::TakeNext() {
  std::vector<Segment*> taken;
  std::set<CopyId> copies;
  MutexLock lock(mutex_);
  for (Segment& segment : segments_) {
    if (segment.is_taken) continue;
    if (!copies.emplace(segment.entry.copy_id()).second || (segment.entry.has_move() && !taken.empty())) break;
    segment.is_taken = true;
    taken.push_back(&segment);
    if (segment.entry.has_move()) break;
  }
  return taken;
}

void PendingSegments::IngestNext() {
  const std::vector<Segment*> taken = TakeNext();
  std::vector<storage::SegmentFile> files;
  for (const Segment* segment : taken) std::ranges::move(FilesOf(segment->entry), std::back_inserter(files));
  const bool has_all = taken.size() > 1 && store_.IngestAside(files).ok();
  for (Segment* segment : taken) {
    absl::Status status = has_all ? absl::OkStatus() : IngestAlone(*segment);
    MutexLock lock(mutex_);
    segment->result = std::move(status);
    finished_.notify_all();
  }
}

absl::Status PendingSegments::IngestAlone(const Segment& segment) {
  const std::vector<storage::SegmentFile> files = FilesOf(segment.entry);
  absl::Status status = store_.IngestAside(files);
  if (segment.provide && (absl::IsNotFound(status) || absl::IsDataLoss(status)) &&
      segment.provide(CopyId(segment.entry.copy_id()), files).ok())
    status = store_.IngestAside(files);
  return status;
}

void PendingSegments::Add(const v1::IngestSegment& segment, const TakeFiles& provide, storage::ApplyBatch* batch) {
  {
    // The store has these for good, so the record stays short however large the chunk is.
    MutexLock lock(mutex_);
    segments_.remove_if([](const Segment& old) { return old.result && old.result->ok(); });
  }
  Begin(segment, provide);
  Save(batch);
}

bool PendingSegments::Finished(std::optional<CopyId> copy) const {
  return std::ranges::none_of(segments_,
                              [&](const Segment& segment) { return IsOf(segment.entry, copy) && !segment.result; });
}

absl::Status PendingSegments::Settle(std::optional<CopyId> copy, bool only_documents, const TakeFiles& again,
                                     storage::ApplyBatch* batch) {
  const auto concerned = [&](const Segment& segment) {
    return IsOf(segment.entry, copy) && (!only_documents || segment.entry.has_move());
  };
  if (std::ranges::none_of(SegmentsForApplyThread(), concerned)) return absl::OkStatus();
  MutexLock lock(mutex_);
  finished_.wait(lock, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return std::ranges::none_of(segments_, [&](const Segment& one) { return concerned(one) && !one.result; });
  });
  lock.unlock();
  for (const Segment& segment : SegmentsForApplyThread()) {
    if (concerned(segment) && !segment.result->ok())
      TERRANE_RETURN_IF_ERROR(again(CopyId(segment.entry.copy_id()), FilesOf(segment.entry)));
  }
  lock.lock();
  segments_.remove_if(concerned);
  lock.unlock();
  Save(batch);
  return absl::OkStatus();
}

void PendingSegments::Save(storage::ApplyBatch* batch) {
  changed_ = true;
  if (SegmentsForApplyThread().empty()) return batch->DeleteState(kPendingRecord);
  v1::PendingSegments record;
  for (const Segment& segment : SegmentsForApplyThread()) *record.add_segments() = segment.entry;
  batch->PutState(kPendingRecord, record.SerializeAsString());
}

void PendingSegments::Committed() {
  if (!std::exchange(changed_, false)) return;
  MutexLock lock(mutex_);
  needed_.clear();
  for (const Segment& segment : segments_) {
    for (const v1::SegmentFile& file : segment.entry.files()) needed_.insert(file.name());
  }
}

void PendingSegments::Forget() {
  MutexLock lock(mutex_);
  finished_.wait(lock, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return Finished(std::nullopt); });
  segments_.clear();
  needed_.clear();
}

absl::Status PendingSegments::Await(std::optional<CopyId> copy) const {
  MutexLock lock(mutex_);
  finished_.wait(lock, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return Finished(copy); });
  for (const Segment& segment : segments_) {
    if (IsOf(segment.entry, copy)) TERRANE_RETURN_IF_ERROR(*segment.result);
  }
  return absl::OkStatus();
}

bool PendingSegments::Needs(std::string_view file) const {
  MutexLock lock(mutex_);
  return needed_.contains(file);
}

}  // namespace terrane::shard
