// ImportDriver: copies the segments, keeps to their pace and reports their progress.
#include <algorithm>
#include <utility>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "common/limits/pace_limits.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/import_driver.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Under a low limit, many streams would only leave more unfinished segments after a failure or a pause.
int StreamsFor(const v1::MovePace& pace, int most) {
  constexpr double kMbPerSecondOfAStream = 100;
  if (pace.most_mb_per_s() == 0) return most;
  return static_cast<int>(std::clamp<double>(pace.most_mb_per_s() / kMbPerSecondOfAStream + 1, 1, most));
}

}  // namespace

void ImportDriver::Received(const v1::SegmentBatch& batch, int64_t bytes) {
  const auto stopping = [this] { return Stopping(); };
  const v1::MovePace pace = Pace();
  const std::string_view governed =
      host_.pacer == nullptr ? "" : host_.pacer->Pace(bytes, Pacer::Side::kTarget, pace, stopping);
  std::unique_lock lock(mutex_);
  const MonotonicTime now = Clock::System()->Now();
  const MonotonicTime until = limiter_.Take(bytes, pace.most_mb_per_s() * 1e6, now).end;
  unstored_bytes_ += bytes;
  recent_bytes_ += bytes;
  // A slow pace must not make an old error look as if it lasted. An error that comes at the same place again does last.
  const auto code = static_cast<absl::StatusCode>(status_.error_code());
  const bool was_silence = code == absl::StatusCode::kUnavailable || code == absl::StatusCode::kDeadlineExceeded;
  if (unstored_bytes_ > failed_at_bytes_ || (was_silence && pace.most_mb_per_s() > 0)) SetError(absl::OkStatus());
  if (const double seconds = std::chrono::duration<double>(now - recent_since_).count(); seconds >= 1) {
    status_.set_recent_mb_per_s(static_cast<double>(std::exchange(recent_bytes_, 0)) / 1e6 / seconds);
    recent_since_ = now;
  }
  if (batch.chunk_bytes() > 0) status_.set_bytes_total(batch.chunk_bytes());
  if (batch.needs_relief()) status_.set_source_needs_relief(true);
  if (until > now) {
    status_.set_pace("at its share of the limit (migration.mb_per_s_per_shard or migration.mb_per_s_in_cluster)");
  } else if (governed.empty() && batch.pace().empty()) {
    status_.set_pace(StrCat(kFullPace, pace.urgent() ? ", because the source needs relief" : ""));
  } else {
    status_.set_pace(governed.empty() ? StrCat(kHeldBySource, batch.pace()) : StrCat(kHeldByTarget, governed));
  }
  lock.unlock();
  SleepUntil(until, stopping);
}

int64_t ImportDriver::TinyBytes(const OwnedChunk& chunk) const {
  constexpr uint32_t kTinyChunksLevel = 12;
  constexpr int64_t kTinyChunksInASegment = 2048;
  const bool may = chunk.import->segments.empty() &&
                   LoadFeatureLevel(*host_.store->View()).value_or(kFirstFeatureLevel) >= kTinyChunksLevel;
  return may ? options_.segment_bytes / kTinyChunksInASegment : 0;
}

void ImportDriver::AwaitResume() {
  std::unique_lock lock(mutex_);
  unstored_bytes_ = failed_at_bytes_ = 0;
  SetError(absl::OkStatus());
  changed_.wait(lock, [this] { return stopping_ || !tasks_.empty() || !step_.pace().paused(); });
}

absl::Status ImportDriver::Copy(const OwnedChunk& chunk) {
  if (Pace().paused()) {
    AwaitResume();
    return absl::OkStatus();
  }
  const MoveRef move = Move();
  {
    std::lock_guard lock(mutex_);
    unstored_bytes_ = recent_bytes_ = 0;
    recent_since_ = Clock::System()->Now();
  }
  SegmentPipeline pipeline(host_.store, source_.get(),
                           {.move = move,
                            .source_copy = chunk.import->source_copy,
                            .copy = copy_,
                            .range = MissingRange(chunk),
                            .pin = chunk.import->pin,
                            .segment_bytes = options_.segment_bytes,
                            .tiny_bytes = TinyBytes(chunk),
                            .streams = StreamsFor(Pace(), options_.streams),
                            .pace = [this] { return Pace(); },
                            .received = std::bind_front(&ImportDriver::Received, this)});
  {
    std::lock_guard lock(mutex_);
    pipeline_ = &pipeline;
    if (stopping_) pipeline.Cancel();
  }
  const MonotonicTime start = Clock::System()->Now();
  int64_t bytes = 0;
  const auto note_rate = [&] {
    const double seconds = std::chrono::duration<double>(Clock::System()->Now() - start).count();
    const std::lock_guard lock(mutex_);
    status_.set_mb_per_s(static_cast<double>(bytes) / 1e6 / std::max(seconds, 1e-6));
  };
  absl::Status status;
  while (status.ok()) {
    absl::StatusOr<std::optional<ReadySegment>> segment = pipeline.Next();
    status = segment.status();
    if (!status.ok() || !segment->has_value()) break;
    const storage::ChunkDigest& digest = (*segment)->built.digest;
    bytes += digest.documents.bytes + digest.retries.bytes;
    // The coordinator keeps the rate that it sees when the last segment is applied, which is before StoreSegment returns.
    note_rate();
    status = StoreSegment(**segment, move);
    if (!status.ok()) break;
    note_rate();
    std::lock_guard lock(mutex_);
    status_.set_bytes_total((*segment)->chunk_bytes);
    unstored_bytes_ -= digest.documents.bytes + digest.retries.bytes;
    failed_at_bytes_ = 0;
    SetError(absl::OkStatus());
  }
  std::lock_guard lock(mutex_);
  failed_at_bytes_ = std::max(failed_at_bytes_, unstored_bytes_);
  pipeline_ = nullptr;
  pipeline.Cancel();
  return status;
}

absl::Status ImportDriver::StoreSegment(const ReadySegment& segment, const MoveRef& move) {
  if (!segment.records) {
    TERRANE_RETURN_IF_ERROR(WaitForCompaction());
    TERRANE_RETURN_IF_ERROR(GiveWay());
    return IngestSegment(segment, move);
  }
  v1::ShardEntry entry;
  v1::ImportBatch& batch = *entry.mutable_import_batch() = *segment.records;
  *batch.mutable_move() = ToProto(move);
  batch.set_copy_id(copy_.value());
  *batch.mutable_repair_range() = ToProto(segment.range);
  batch.set_repair_position(segment.position.value());
  batch.set_repair_last(true);
  return ProposeImportEntry(host_, std::move(entry), move).status();
}

absl::Status ImportDriver::IngestSegment(const ReadySegment& segment, const MoveRef& move) {
  v1::ShardEntry entry;
  v1::IngestSegment* ingest = entry.mutable_ingest_segment();
  *ingest->mutable_move() = ToProto(move);
  ingest->set_copy_id(copy_.value());
  *ingest->mutable_range() = ToProto(segment.range);
  ingest->set_source_position(segment.position.value());
  for (const storage::SegmentFile& file : segment.built.files) ToProto(file, ingest->add_files());
  ToProto(segment.built.digest, ingest->mutable_digest());
  if (host_.hold) {
    const auto cancelled = [this, &move] {
      std::lock_guard lock(mutex_);
      return stopping_ || move_ != move;
    };
    TERRANE_RETURN_IF_ERROR(host_.hold(move, copy_, segment.built.files, cancelled));
  }
  if (host_.adds_in_background && host_.adds_in_background()) {
    TERRANE_RETURN_IF_ERROR(host_.await_segments(copy_));
  } else {
    // The apply thread must make durable what is in memory before it adds the files. So leave little to do for it.
    TERRANE_RETURN_IF_ERROR(host_.store->MakeDurable().status());
  }
  return ProposeImportEntry(host_, std::move(entry), move).status();
}

absl::Status ImportDriver::WaitForCompaction() {
  constexpr std::chrono::milliseconds kLook{20};
  bool waited = false;
  while (host_.store->Statistics().level0_files > options_.level0_limit) {
    std::unique_lock lock(mutex_);
    if (!std::exchange(waited, true)) status_.set_pace("waits for compaction");
    changed_.wait_for(lock, kLook, [this] { return stopping_; });
    if (stopping_) return MakeStatus(absl::StatusCode::kCancelled, "the import is stopping");
  }
  if (waited) {
    std::lock_guard lock(mutex_);
    status_.set_pace(std::string(kFullPace));
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
