#include "migration/transfer/export_service.h"

#include <algorithm>
#include <atomic>

#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/session_marks.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "migration/transfer/export_reader.h"
#include "migration/transfer/import_source.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr int64_t kMessageBytes = 256 << 10;
constexpr int64_t kDefaultSegmentBytes = 32 << 20;
constexpr int64_t kDefaultRangeBytes = 8 << 20;
constexpr int64_t kDefaultOplogBytes = 4 << 20;
// A replica that lags may take this long to catch up; after that the target must ask another one.
constexpr std::chrono::milliseconds kBehindWait{1000};
// A request that was woken only by writes to other chunks waits for this many entries, or this long, before it reads
// again.
constexpr uint64_t kCoalesceEntries = 256;
constexpr std::chrono::milliseconds kCoalesceWait{2};

class ExportServiceImpl final : public ExportService, public v1::ShardExport::CallbackService {
 public:
  explicit ExportServiceImpl(ExportOptions options)
      : options_(std::move(options)), bulk_("export", options_.bulk_threads), oplog_("oplog", options_.oplog_threads) {}

  grpc::Service* service() override { return this; }
  v1::ExportCounters Counters() const override {
    v1::ExportCounters counters;
    counters.set_segment_bytes(segment_bytes_);
    counters.set_segments(segments_);
    counters.set_oplog_bytes(oplog_bytes_);
    counters.set_oplog_bytes_behind_fence(oplog_bytes_behind_fence_);
    counters.set_hashed_bytes(hashed_bytes_);
    return counters;
  }
  void Stop() override {
    stopped_ = true;
    options_.store->Interrupt();
  }

  grpc::ServerWriteReactor<v1::SegmentBatch>* ReadSegment(grpc::CallbackServerContext* context,
                                                          const v1::ReadSegmentRequest* request) override {
    return rpc::RunStream<v1::SegmentBatch>(context, &bulk_,
                                            [this, request = *request, follower = FromFollower(context)](
                                                std::shared_ptr<rpc::ServerStream<v1::SegmentBatch>> stream) {
                                              YieldToRequests();
                                              const absl::Status may = MayServe(follower);
                                              stream->Finish(may.ok() ? Segment(request, *stream) : may);
                                            });
  }

  grpc::ServerWriteReactor<v1::RangeDigest>* HashRange(grpc::CallbackServerContext* context,
                                                       const v1::HashRangeRequest* request) override {
    return rpc::RunStream<v1::RangeDigest>(context, &bulk_,
                                           [this, request = *request, follower = FromFollower(context)](
                                               std::shared_ptr<rpc::ServerStream<v1::RangeDigest>> stream) {
                                             YieldToRequests();
                                             const absl::Status may = MayServe(follower);
                                             stream->Finish(may.ok() ? Hash(request, *stream) : may);
                                           });
  }

  grpc::ServerUnaryReactor* ReadOplog(grpc::CallbackServerContext* context, const v1::ReadOplogRequest* request,
                                      v1::OplogBatch* response) override {
    return rpc::RunBlocking(context, &oplog_,
                            [=, this, follower = FromFollower(context)](const rpc::Call& call) -> absl::Status {
                              TERRANE_RETURN_IF_ERROR(MayServe(follower));
                              TERRANE_RETURN_IF_ERROR(Oplog(*request, response, follower, call));
                              Count(*request, *response);
                              if (options_.hand_over) options_.hand_over(*request, response);
                              if (options_.committed) {
                                response->set_applied(std::max(response->applied(), options_.committed().value()));
                              }
                              return absl::OkStatus();
                            });
  }

  grpc::ServerUnaryReactor* Mirror(grpc::CallbackServerContext* context, const v1::MirrorRequest* request,
                                   v1::MirrorResponse* response) override {
    return rpc::RunBlocking(context, &oplog_, [=, this](const rpc::Call&) -> absl::Status {
      if (options_.samples == nullptr) return absl::UnimplementedError("this shard mirrors no reads");
      if (options_.follows && options_.follows().ok()) return Unavailable("this replica does not lead");
      const CopyId copy(request->copy_id());
      const KeyRange range = FromProto(request->range());
      TERRANE_ASSIGN_OR_RETURN(const Picture picture, Look(request->move(), copy, range, request->min_position()));
      response->set_position(picture.view->AppliedPosition().value());
      // The target must not follow the oplog beyond a fence.
      TERRANE_ASSIGN_OR_RETURN(const Ownership then, LoadOwnership(*picture.view, copy));
      if (const OwnedChunk* chunk = then.Find(copy, range); chunk == nullptr || chunk->state != ChunkState::kOwned)
        return absl::OkStatus();
      const auto add = [&](const v1::MirroredRead& read, uint32_t answer, int64_t us) {
        v1::MirroredRead& added = *response->add_reads() = read;
        added.set_answer(answer);
        added.set_us(us);
      };
      ReplayAll(options_.replay, picture.view, copy, add,
                options_.samples->Take(FromProto(request->move()).id, copy, range));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ReadMarks(grpc::CallbackServerContext* context, const v1::ReadMarksRequest* request,
                                      v1::MarksPage* response) override {
    return rpc::RunBlocking(context, &oplog_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(const Picture picture, Look(request->move(), CopyId(request->copy_id()),
                                                           FromProto(request->range()), request->min_position()));
      TERRANE_ASSIGN_OR_RETURN(*response, shard::ReadMarks(*picture.view, request->from()));
      return absl::OkStatus();
    });
  }

 private:
  static bool FromFollower(const grpc::CallbackServerContext* context) {
    return context->client_metadata().contains(kFromFollowerKey);
  }
  absl::Status MayServe(bool from_follower) const {
    return from_follower && options_.follows ? options_.follows() : absl::OkStatus();
  }
  void Count(const v1::ReadOplogRequest& request, const v1::OplogBatch& response) {
    int64_t bytes = 0;
    for (const v1::PositionedEntry& entry : response.entries()) bytes += static_cast<int64_t>(entry.ByteSizeLong());
    oplog_bytes_ += bytes;
    if (request.up_to() == 0) return;
    const std::shared_ptr<const Ownership> ownership = options_.ownership();
    for (const OwnedChunk* chunk : ownership->OfCopy(CopyId(request.copy_id()))) {
      if (chunk->fence == Position(request.up_to())) {
        oplog_bytes_behind_fence_ += bytes;
        return;
      }
    }
  }

  // A view that contains the requested position, and the ownership that allowed the request.
  struct Picture {
    std::shared_ptr<const storage::ReadView> view;
    std::shared_ptr<const Ownership> ownership;
  };
  absl::StatusOr<Picture> Look(const v1::MoveRef& move, CopyId copy, const KeyRange& range, uint64_t min_position) {
    if (stopped_) return Unavailable("the shard is stopping");
    if (min_position > 0) {
      const Position applied = options_.store->WaitAppliedBeyond(Position(min_position - 1), kBehindWait);
      if (applied.value() < min_position) {
        return Unavailable("this replica has applied ", applied.value(), ", but the request needs ", min_position);
      }
    }
    // Take the reference before the check: then a copy that passes the check cannot be dropped.
    TERRANE_ASSIGN_OR_RETURN(storage::CopyReferences references, options_.store->Reference(copy));
    Picture picture;
    picture.ownership = options_.ownership();
    absl::Status may = CheckExport(*picture.ownership, move, copy, range);
    // While this replica installs a checkpoint it does not know what it owns. That passes, so the target should ask
    // again.
    if (!may.ok() && picture.ownership->All().empty() && !picture.ownership->IsDead(FromProto(move))) {
      return Unavailable("this replica does not know yet what it owns: ", MessageOf(may));
    }
    TERRANE_RETURN_IF_ERROR(may);
    picture.view = options_.store->View(std::move(references));
    return picture;
  }

  absl::Status Segment(const v1::ReadSegmentRequest& request, rpc::ServerStream<v1::SegmentBatch>& stream) {
    const CopyId copy(request.copy_id());
    const KeyRange range = FromProto(request.range());
    TERRANE_ASSIGN_OR_RETURN(Picture picture, Look(request.move(), copy, range, request.min_position()));
    TERRANE_ASSIGN_OR_RETURN(const int64_t chunk_bytes, ChunkBytes(*picture.view, copy, range));
    const int64_t max_bytes =
        request.max_bytes() == 0 ? kDefaultSegmentBytes : std::max<int64_t>(0, request.max_bytes());
    // Check the ownership in the view as well. The published one may be newer, and the view may still lack data of the
    // copy (trap T58).
    TERRANE_ASSIGN_OR_RETURN(const Ownership then, LoadOwnership(*picture.view, copy));
    TERRANE_RETURN_IF_ERROR(CheckExport(then, request.move(), copy, range));
    ++segments_;
    const IdleWork work;
    return ExportSegment(
        *picture.view, copy, range, max_bytes, kMessageBytes,
        [&](v1::SegmentBatch batch) {
          batch.set_chunk_bytes(chunk_bytes);
          if (batch.last() && request.pieces() > 1) AddCuts(request, max_bytes, &batch);
          const auto bytes = static_cast<int64_t>(batch.ByteSizeLong());
          segment_bytes_ += bytes;
          batch.set_pace(std::string(Pace(bytes, request.pace(), stream)));
          batch.set_needs_relief(options_.pacer != nullptr && options_.pacer->NeedsRelief());
          return !stopped_ && Send(stream, std::move(batch));
        },
        request.packed());
  }

  // Without cuts, the target uses one stream.
  void AddCuts(const v1::ReadSegmentRequest& request, int64_t segment_bytes, v1::SegmentBatch* last) const {
    const KeyRange range = FromProto(request.range());
    const std::optional<std::string> reached = FromProto(last->covered()).max;
    if (!reached || reached == range.max) return;
    const auto cuts = options_.store->CutKeys(CopyId(request.copy_id()), {*reached, range.max}, request.pieces(),
                                              static_cast<uint64_t>(segment_bytes));
    if (cuts.ok()) last->mutable_cuts()->Assign(cuts->begin(), cuts->end());
  }

  template <typename Stream, typename Message>
  static bool Send(Stream& stream, Message message) {
    const IdleWork work(false);
    return stream.Write(std::move(message));
  }

  template <typename Stream>
  std::string_view Pace(int64_t bytes, const v1::MovePace& pace, const Stream& stream) {
    if (options_.pacer == nullptr) return "";
    return options_.pacer->Pace(bytes, Pacer::Side::kSource, pace, [&] { return stopped_ || stream.cancelled(); });
  }

  static absl::StatusOr<int64_t> ChunkBytes(const storage::ReadView& view, CopyId copy, const KeyRange& range) {
    TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(view, copy));
    int64_t bytes = 0;
    for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
      // Count only the chunk that the target copies.
      if (!chunk->range.Overlaps(range)) continue;
      bytes += chunk->digest.documents.bytes + chunk->digest.retries.bytes;
    }
    return bytes;
  }

  absl::Status Hash(const v1::HashRangeRequest& request, rpc::ServerStream<v1::RangeDigest>& stream) {
    const CopyId copy(request.copy_id());
    const KeyRange range = FromProto(request.range());
    TERRANE_ASSIGN_OR_RETURN(Picture picture, Look(request.move(), copy, range, request.min_position()));
    TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*picture.view, copy));
    v1::RangeDigest first;
    first.set_position(picture.view->AppliedPosition().value());
    first.set_repeats_position(true);
    const OwnedChunk* whole = request.has_chunk() ? ownership.Find(copy, FromProto(request.chunk())) : nullptr;
    if (whole != nullptr) ToProto(whole->digest, first.mutable_running());
    if (!Send(stream, first)) return MakeStatus(absl::StatusCode::kCancelled, "the target has closed the call");
    MonotonicTime written = options_.clock->Now();
    const auto send = [&](const v1::RangeDigest& message) {
      written = options_.clock->Now();
      return !stopped_ && Send(stream, message);
    };
    int64_t hashed = 0;
    bool enough = false;
    const auto emit = [&](const KeyRange& part, const storage::ChunkDigest& digest) {
      const int64_t bytes = digest.documents.bytes + digest.retries.bytes;
      hashed += bytes;
      hashed_bytes_ += bytes;
      v1::RangeDigest message;
      message.set_position(first.position());
      *message.mutable_range() = ToProto(part);
      ToProto(digest, message.mutable_digest());
      if (!send(message)) return false;
      enough = request.max_bytes() > 0 && hashed >= request.max_bytes() && part.max != range.max;
      return !enough;
    };
    const auto repeat = [&] {
      Pace(kScanStepBytes / Pacer::kHashedForOneCopied, request.pace(), stream);
      if (options_.clock->Now() - written < options_.hash_repeat) return !stopped_ && !stream.cancelled();
      v1::RangeDigest message;
      message.set_position(first.position());
      return send(message);
    };
    const int64_t range_bytes = request.range_bytes() > 0 ? request.range_bytes() : kDefaultRangeBytes;
    const IdleWork work;
    const absl::StatusOr<storage::ChunkDigest> scanned =
        HashSubRanges(*picture.view, copy, range, range_bytes, emit, repeat);
    if (enough) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(scanned.status());
    const OwnedChunk* chunk = ownership.Find(copy, range);
    if (chunk == nullptr || chunk->digest == *scanned) return absl::OkStatus();
    return rpc::WithReason(DataLoss("the source's copy ", copy.value(), " is damaged: its scan gives ",
                                    scanned->ToString(), ", its running digest is ", chunk->digest.ToString()),
                           v1::ErrorDetail::DIGEST_MISMATCH);
  }

  absl::Status Oplog(const v1::ReadOplogRequest& request, v1::OplogBatch* response, bool follower,
                     const rpc::Call& call) {
    const CopyId copy(request.copy_id());
    const KeyRange range = FromProto(request.range());
    v1::ReadOplogRequest limited = request;
    if (limited.max_bytes() <= 0) limited.set_max_bytes(kDefaultOplogBytes);
    limited.set_max_bytes(std::min<int64_t>(limited.max_bytes(), 16 << 20));
    response->set_up_to(request.after());
    const MonotonicTime end =
        options_.clock->Now() + std::min(std::chrono::milliseconds(std::max(0, request.wait_ms())), options_.max_wait);
    bool woken = false;
    while (true) {
      {
        TERRANE_ASSIGN_OR_RETURN(Picture picture, Look(request.move(), copy, range, 0));
        const MonotonicTime late = options_.clock->Now() + options_.oplog_scan_time;
        const auto enough = [&] { return stopped_ || call.cancelled() || options_.clock->Now() >= late; };
        TERRANE_RETURN_IF_ERROR(ExportOplog(*picture.view, limited, options_.oplog_scan_bytes, enough, response));
        if (request.with_digest() && response->up_to() == response->applied()) {
          TERRANE_ASSIGN_OR_RETURN(const Ownership then, LoadOwnership(*picture.view, copy));
          if (const OwnedChunk* chunk = then.Find(copy, range)) ToProto(chunk->digest, response->mutable_running());
          return absl::OkStatus();
        }
      }
      if (response->entries_size() > 0) return absl::OkStatus();
      if (request.up_to() != 0 && response->up_to() >= request.up_to()) return absl::OkStatus();
      // The read stopped at its limit. Answer now; the caller's next call continues from here.
      if (response->up_to() < response->applied()) return absl::OkStatus();
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - options_.clock->Now());
      if (left.count() <= 0 || stopped_ || call.cancelled()) return absl::OkStatus();
      TERRANE_RETURN_IF_ERROR(MayServe(follower));
      // This request was woken by entries of other chunks. Wait until there are more of them.
      const Position applied(response->applied());
      if (woken) options_.store->WaitAppliedBeyond(Position(applied.value() + kCoalesceEntries), kCoalesceWait);
      options_.store->WaitAppliedBeyond(applied, std::min(left, std::chrono::milliseconds(500)));
      woken = true;
    }
  }

  const ExportOptions options_;
  std::atomic<bool> stopped_{false};
  std::atomic<int64_t> segment_bytes_{0};
  std::atomic<int64_t> segments_{0};
  std::atomic<int64_t> oplog_bytes_{0};
  std::atomic<int64_t> oplog_bytes_behind_fence_{0};
  std::atomic<int64_t> hashed_bytes_{0};
  Executor bulk_;
  Executor oplog_;
};

}  // namespace

std::unique_ptr<ExportService> ExportService::Make(ExportOptions options) {
  return std::make_unique<ExportServiceImpl>(std::move(options));
}

}  // namespace terrane::shard
