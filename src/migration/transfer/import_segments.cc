#include "migration/transfer/import_segments.h"

#include <ranges>
#include <utility>

#include "common/base/packed_records.h"
#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/transfer/background.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// More pieces than streams, so that the streams end at about the same time.
constexpr int kPiecesOfAStream = 4;

template <typename Add>
absl::Status ForEachRecord(const v1::SegmentBatch* batch, const Add& add) {
  for (std::string_view packed = batch->packed(); !packed.empty();) {
    PackedRecord record;
    if (!record.TakeFrom(&packed)) return DataLoss("a message of the source ends within a record");
    TERRANE_RETURN_IF_ERROR(add(record));
  }
  // A source of an older version sends these instead.
  for (const v1::Change& change : batch->documents())
    TERRANE_RETURN_IF_ERROR(add({true, change.shard_key(), change.id(), change.document()}));
  for (const v1::Change& change : batch->retries())
    TERRANE_RETURN_IF_ERROR(add({false, change.shard_key(), change.id(), change.retry()}));
  return absl::OkStatus();
}

void KeepRecord(const PackedRecord& record, ReadySegment* segment) {
  v1::Change& change = *segment->records->add_changes();
  change.mutable_shard_key()->assign(record.shard_key);
  change.mutable_id()->assign(record.id);
  (record.is_document ? change.mutable_document() : change.mutable_retry())->assign(record.value);
  storage::ChunkDigest& digest = segment->built.digest;
  (record.is_document ? digest.documents : digest.retries).bytes += std::ssize(record.value);
}

// Without a writer, the segment keeps the records.
absl::Status AddBatch(v1::SegmentBatch* batch, storage::SegmentWriter* writer, ReadySegment* segment) {
  if (segment->position.value() != 0 && segment->position.value() != batch->position()) {
    return Internal("a segment reflects two positions");
  }
  segment->position = Position(batch->position());
  v1::RetryRecord retry;
  const auto add = [&](const PackedRecord& record) {
    if (!record.is_document && !retry.ParseFromArray(record.value.data(), static_cast<int>(record.value.size())))
      return DataLoss("a retry record of the source cannot be read");
    if (writer == nullptr) {
      KeepRecord(record, segment);
      return absl::OkStatus();
    }
    if (record.is_document) return writer->AddDocument(record.shard_key, record.id, record.value);
    return writer->AddRetry(record.shard_key, record.id, retry.id().session(), retry.id().statement(), record.value);
  };
  TERRANE_RETURN_IF_ERROR(ForEachRecord(batch, add));
  if (batch->last()) {
    segment->range = FromProto(batch->covered());
    segment->chunk_bytes = batch->chunk_bytes();
    segment->cuts.assign(batch->cuts().begin(), batch->cuts().end());
  }
  return absl::OkStatus();
}

// All records have arrived, but the files are not yet closed and synced.
struct OpenSegment {
  ReadySegment segment;
  std::unique_ptr<storage::SegmentWriter> writer;
};

absl::StatusOr<ReadySegment> FinishSegment(OpenSegment open) {
  if (open.segment.records) return std::move(open.segment);
  TERRANE_ASSIGN_OR_RETURN(open.segment.built, open.writer->Finish());
  return std::move(open.segment);
}

bool IsAllAndTiny(const v1::SegmentBatch& first, const SegmentRequest& wanted) {
  return first.last() && FromProto(first.covered()) == wanted.range &&
         std::cmp_less(first.ByteSizeLong(), wanted.tiny_bytes);
}

absl::StatusOr<OpenSegment> ReceiveSegment(storage::Store* store, ImportSource* source, const SegmentRequest& wanted) {
  // Space for the files and for compacting them, and some more, so that the copy does not fill the disk (trap T39).
  TERRANE_RETURN_IF_ERROR(store->CheckSpace(3 * static_cast<uint64_t>(wanted.segment_bytes)));
  v1::ReadSegmentRequest request;
  *request.mutable_move() = ToProto(wanted.move);
  request.set_copy_id(wanted.source_copy.value());
  *request.mutable_range() = ToProto(wanted.range);
  request.set_max_bytes(wanted.segment_bytes);
  request.set_min_position(wanted.pin.value());
  request.set_packed(true);
  if (wanted.streams > 1) request.set_pieces(kPiecesOfAStream * wanted.streams);
  if (wanted.pace) *request.mutable_pace() = wanted.pace();
  TERRANE_ASSIGN_OR_RETURN(
      std::unique_ptr<storage::SegmentWriter> writer,
      store->NewSegment(wanted.copy, StrCat("m", wanted.move.id.value(), "-a", wanted.move.attempt.value())));
  ReadySegment segment;
  bool last = false;
  TERRANE_RETURN_IF_ERROR(source->ReadSegment(request, [&](v1::SegmentBatch* batch) -> absl::Status {
    const IdleWork work;
    last = batch->last();
    if (wanted.pace && wanted.pace().paused()) return absl::CancelledError("the move is paused");
    if (wanted.cancelled && wanted.cancelled()) return absl::CancelledError("the copy was stopped");
    if (segment.position.value() == 0 && IsAllAndTiny(*batch, wanted)) {
      segment.records.emplace();
      return AddBatch(batch, nullptr, &segment);
    }
    const int64_t before = writer->AddedBytes();
    TERRANE_RETURN_IF_ERROR(AddBatch(batch, writer.get(), &segment));
    if (wanted.received) wanted.received(*batch, writer->AddedBytes() - before);
    return absl::OkStatus();
  }));
  if (!last) return Unavailable("the source stopped in the middle of a segment");
  if (segment.position < wanted.pin) {
    return Unavailable("the source's segment reflects position ", segment.position.value(), ", the pin is at ",
                       wanted.pin.value());
  }
  // The segment must begin where it was asked to, and end within the missing range.
  if (segment.range.min != wanted.range.min || segment.range.Empty() || !wanted.range.Contains(segment.range)) {
    return Internal("the source covered ", segment.range.ToString(), " instead of ", wanted.range.ToString());
  }
  return OpenSegment{std::move(segment), std::move(writer)};
}

}  // namespace

KeyRange MissingRange(const OwnedChunk& chunk) {
  KeyRange missing = chunk.range;
  for (const ImportedSegment& segment : chunk.import->segments) {
    if (segment.range.min > missing.min) {
      missing.max = segment.range.min;
      break;
    }
    missing.min = segment.range.max.value_or("");
  }
  return missing;
}

absl::StatusOr<ReadySegment> FetchSegment(storage::Store* store, ImportSource* source, const SegmentRequest& request) {
  TERRANE_ASSIGN_OR_RETURN(OpenSegment open, ReceiveSegment(store, source, request));
  return FinishSegment(std::move(open));
}

SegmentPipeline::SegmentPipeline(storage::Store* store, ImportSource* source, Request request)
    : store_(store), source_(source), request_(std::move(request)), pieces_{request_.range}, running_(1) {
  std::lock_guard lock(mutex_);
  threads_.emplace_back([this] { Run(); });
}

SegmentPipeline::~SegmentPipeline() {
  Cancel();  // after it, no stream begins
  for (std::thread& thread : threads_) thread.join();
}

void SegmentPipeline::Cancel() {
  std::lock_guard lock(mutex_);
  cancelled_ = true;
  changed_.notify_all();
}

absl::StatusOr<std::optional<ReadySegment>> SegmentPipeline::Next() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !ready_.empty() || running_ == 0 || cancelled_; });
  if (cancelled_) return MakeStatus(absl::StatusCode::kCancelled, "the copy was stopped");
  if (!ready_.empty()) {
    std::future<absl::StatusOr<ReadySegment>> finished = std::move(ready_.front());
    ready_.pop_front();
    changed_.notify_all();
    lock.unlock();
    TERRANE_ASSIGN_OR_RETURN(ReadySegment segment, finished.get());
    return std::optional<ReadySegment>(std::move(segment));
  }
  TERRANE_RETURN_IF_ERROR(error_);
  return std::optional<ReadySegment>();
}

bool SegmentPipeline::HasEnded() {
  std::lock_guard lock(mutex_);
  return cancelled_ || !error_.ok();
}

void SegmentPipeline::Run() {
  YieldToRequests();
  std::unique_lock lock(mutex_);
  while (!pieces_.empty() && !cancelled_ && error_.ok()) {
    KeyRange piece = std::move(pieces_.front());
    pieces_.pop_front();
    lock.unlock();
    const absl::Status status = FetchPiece(std::move(piece));
    lock.lock();
    error_.Update(status);
  }
  --running_;
  changed_.notify_all();
}

absl::Status SegmentPipeline::FetchPiece(KeyRange rest) {
  SegmentRequest request = request_;
  request.cancelled = [this] { return HasEnded(); };
  while (true) {
    request.range = rest;
    if (rest != request_.range) {
      request.streams = 1;
      request.tiny_bytes = 0;
    }
    TERRANE_ASSIGN_OR_RETURN(OpenSegment open, ReceiveSegment(store_, source_, request));
    const bool is_last = open.segment.range.max == rest.max;
    rest.min = open.segment.range.max.value_or("");
    const std::vector<std::string> cuts = std::exchange(open.segment.cuts, {});
    const std::launch launch = open.segment.records ? std::launch::deferred : std::launch::async;
    auto finished = std::async(launch, FinishSegment, std::move(open));
    std::unique_lock lock(mutex_);
    ready_.push_back(std::move(finished));
    changed_.notify_all();
    if (!is_last && !cancelled_ && request.streams > 1) Divide(cuts, &rest);
    if (is_last && pieces_.empty()) return absl::OkStatus();
    changed_.wait(lock, [this] { return std::ssize(ready_) <= running_ || cancelled_ || !error_.ok(); });
    if (is_last || cancelled_ || !error_.ok()) return absl::OkStatus();
  }
}

void SegmentPipeline::Divide(const std::vector<std::string>& cuts, KeyRange* rest) {
  for (const std::string& cut : std::views::reverse(cuts)) {
    if (cut == rest->min || !rest->Contains(cut)) continue;
    pieces_.push_front({cut, std::exchange(rest->max, cut)});
  }
  for (; running_ < request_.streams && running_ <= std::ssize(pieces_); ++running_)
    threads_.emplace_back([this] { Run(); });
}

}  // namespace terrane::shard
