#include "migration/transfer/import_source.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "migration/transfer/source_choice.h"
#include "net/rpc/channel.h"
#include "net/rpc/distances.h"
#include "net/rpc/status.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kOplogMargin{3000};

// The steps of one streaming call, one after the other. Ends the call if a step takes too long.
class CallSteps {
 public:
  explicit CallSteps(grpc::ClientContext* context) : context_(context) {}
  ~CallSteps() {
    queue_.Shutdown();
    void* tag = nullptr;
    bool worked = false;
    while (queue_.Next(&tag, &worked)) {
    }
  }

  grpc::CompletionQueue* queue() { return &queue_; }
  // Waits for the step that was begun last. Returns whether it worked.
  bool Await(std::chrono::milliseconds limit) {
    void* tag = nullptr;
    bool worked = false;
    const auto deadline = std::chrono::system_clock::now() + limit;
    if (queue_.AsyncNext(&tag, &worked, deadline) == grpc::CompletionQueue::TIMEOUT) {
      silent_for_ = limit;
      context_->TryCancel();
      queue_.Next(&tag, &worked);
    }
    return worked;
  }
  // The limit that was exceeded; nullopt: none was.
  std::optional<std::chrono::milliseconds> silent_for() const { return silent_for_; }

 private:
  grpc::ClientContext* const context_;
  grpc::CompletionQueue queue_;
  std::optional<std::chrono::milliseconds> silent_for_;
};

class GrpcImportSource final : public ImportSource {
 public:
  GrpcImportSource(rpc::ChannelPool* pool, std::vector<std::string> endpoints, const SourcePatience& patience)
      : pool_(pool), patience_(patience) {
    SetEndpoints(std::move(endpoints));
  }

  absl::Status ReadSegment(const v1::ReadSegmentRequest& request,
                           const std::function<absl::Status(v1::SegmentBatch*)>& on_batch) override {
    std::unique_lock lock(mutex_);
    const std::vector<std::string> endpoints = choice_.endpoints();
    lock.unlock();
    if (endpoints.size() > 1) rpc::AwaitDistances(endpoints);
    return Stream<v1::SegmentBatch>(
        [&](v1::ShardExport::Stub& stub, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
          return stub.AsyncReadSegment(context, request, queue, nullptr);
        },
        [&](v1::SegmentBatch* batch, bool*) { return on_batch(batch); });
  }

  absl::Status HashRange(const v1::HashRangeRequest& request,
                         const std::function<absl::Status(const v1::RangeDigest&)>& on_digest) override {
    return Stream<v1::RangeDigest>(
        [&](v1::ShardExport::Stub& stub, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
          return stub.AsyncHashRange(context, request, queue, nullptr);
        },
        [&, repeats = std::optional<bool>()](v1::RangeDigest* digest, bool* may_be_silent) mutable {
          if (!repeats) repeats = digest->repeats_position();  // only the first message tells
          *may_be_silent = !*repeats;
          return on_digest(*digest);
        });
  }

  absl::StatusOr<v1::OplogBatch> ReadOplogOfLeader(const v1::ReadOplogRequest& request) override {
    return Oplog(request, Kind::kFence, /*interruptible=*/false);
  }

  absl::StatusOr<v1::OplogBatch> ReadOplog(const v1::ReadOplogRequest& request, bool interruptible) override {
    return Oplog(request, Kind::kBulk, interruptible);
  }

  absl::StatusOr<v1::MirrorResponse> Mirror(const v1::MirrorRequest& request) override {
    Running running(this, Kind::kFence);
    TERRANE_RETURN_IF_ERROR(running.status());
    running.context()->set_deadline(std::chrono::system_clock::now() + kOplogMargin);
    v1::MirrorResponse response;
    TERRANE_RETURN_IF_ERROR(
        running.Ended(rpc::FromGrpc(running.stub()->Mirror(running.context(), request, &response))));
    return response;
  }

  absl::StatusOr<v1::MarksPage> ReadMarks(const v1::ReadMarksRequest& request) override {
    Running running(this, Kind::kBulk);
    TERRANE_RETURN_IF_ERROR(running.status());
    running.context()->set_deadline(std::chrono::system_clock::now() + patience_.next);
    v1::MarksPage page;
    const absl::Status status = rpc::FromGrpc(running.stub()->ReadMarks(running.context(), request, &page));
    TERRANE_RETURN_IF_ERROR(absl::IsUnimplemented(status) ? status : running.Ended(status));
    return page;
  }

  void Interrupt() override {
    std::lock_guard lock(mutex_);
    interrupted_ = true;
    for (Running* running : running_) {
      if (!running->interruptible()) continue;
      running->context()->TryCancel();
      interrupted_ = false;
    }
  }

  void Stop() override {
    std::lock_guard lock(mutex_);
    stopped_ = true;
    for (Running* running : running_) running->context()->TryCancel();
  }

  void SetEndpoints(std::vector<std::string> endpoints) override {
    std::lock_guard lock(mutex_);
    choice_.SetEndpoints(std::move(endpoints));
  }

 private:
  enum class Kind { kBulk, kFence };

  // One running call and the replica that it asks. Stop cancels all of them.
  class Running {
   public:
    Running(GrpcImportSource* source, Kind kind, bool interruptible = false)
        : source_(source), kind_(kind), interruptible_(interruptible) {
      std::lock_guard lock(source_->mutex_);
      if (interruptible_ && std::exchange(source_->interrupted_, false)) {
        status_ = MakeStatus(absl::StatusCode::kCancelled, "the import has another task");
      } else if (source_->stopped_) {
        status_ = MakeStatus(absl::StatusCode::kCancelled, "the import is stopping");
      } else {
        SourceChoice& choice = source_->choice_;
        const SourceChoice::Choice chosen =
            kind_ == Kind::kFence ? choice.ForFence() : choice.ForBulk(Clock::System()->Now(), rpc::KnownDistance);
        endpoint_ = chosen.endpoint;
        if (endpoint_.empty()) {
          status_ = Unavailable("no replica of the source is known");
          return;
        }
        if (chosen.not_leader) context_.AddMetadata(kFromFollowerKey, "1");
        stub_ = v1::ShardExport::NewStub(source_->pool_->Get(endpoint_));
        source_->running_.push_back(this);
      }
    }
    ~Running() {
      std::lock_guard lock(source_->mutex_);
      std::erase(source_->running_, this);
    }
    // Reports the result of the call. After a failure the next call asks another replica.
    absl::Status Ended(absl::Status status) {
      if (status.code() == absl::StatusCode::kCancelled) return status;
      std::lock_guard lock(source_->mutex_);
      SourceChoice& choice = source_->choice_;
      const MonotonicTime now = Clock::System()->Now();
      if (status.ok()) {
        choice.Worked(endpoint_, now);
      } else if (kind_ == Kind::kFence) {
        choice.FenceFailed();
      } else if (absl::IsDataLoss(status)) {
        // Only this replica is damaged; others may be sound.
        choice.Damaged(endpoint_, now);
        if (choice.HasOthers(endpoint_)) return Unavailable(endpoint_, ": ", MessageOf(status));
      } else {
        choice.Failed(endpoint_, now);
      }
      return status;
    }

    const absl::Status& status() const { return status_; }
    bool interruptible() const { return interruptible_; }
    grpc::ClientContext* context() { return &context_; }
    v1::ShardExport::Stub* stub() { return stub_.get(); }

   private:
    GrpcImportSource* const source_;
    const Kind kind_;
    const bool interruptible_;
    absl::Status status_;
    std::string endpoint_;
    grpc::ClientContext context_;
    std::unique_ptr<v1::ShardExport::Stub> stub_;
  };

  // `on_message` may set its second argument: then the next message may take as long as the first one.
  template <typename Message, typename Start, typename OnMessage>
  absl::Status Stream(const Start& start, OnMessage on_message) {
    Running running(this, Kind::kBulk);
    TERRANE_RETURN_IF_ERROR(running.status());
    CallSteps steps(running.context());
    const auto reader = start(*running.stub(), running.context(), steps.queue());
    steps.Await(patience_.first);
    Message message;  // reused, so that its strings keep their memory
    absl::Status taken;
    bool may_be_silent = true;
    const auto read = [&] {
      reader->Read(&message, nullptr);
      return steps.Await(may_be_silent ? patience_.first : patience_.next);
    };
    while (taken.ok() && read()) {
      may_be_silent = false;
      taken = on_message(&message, &may_be_silent);
    }
    if (!taken.ok()) {
      running.context()->TryCancel();
      while (read()) {
      }
    }
    grpc::Status end;
    reader->Finish(&end, nullptr);
    steps.Await(patience_.first);
    if (!taken.ok()) {
      const bool damaged = absl::IsDataLoss(taken) && rpc::ReasonOf(taken) == v1::ErrorDetail::DIGEST_MISMATCH;
      return damaged ? running.Ended(std::move(taken)) : taken;
    }
    if (steps.silent_for()) {
      return running.Ended(Unavailable("the source has sent nothing for ", steps.silent_for()->count(), " ms"));
    }
    return running.Ended(rpc::FromGrpc(end));
  }

  absl::StatusOr<v1::OplogBatch> Oplog(const v1::ReadOplogRequest& request, Kind kind, bool interruptible) {
    Running running(this, kind, interruptible);
    TERRANE_RETURN_IF_ERROR(running.status());
    running.context()->set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(request.wait_ms()) +
                                    kOplogMargin);
    v1::OplogBatch batch;
    absl::Status status = running.Ended(rpc::FromGrpc(running.stub()->ReadOplog(running.context(), request, &batch)));
    if (!status.ok()) return status;
    return batch;
  }

  rpc::ChannelPool* const pool_;
  const SourcePatience patience_;
  std::mutex mutex_;
  SourceChoice choice_;
  std::vector<Running*> running_;
  bool interrupted_ = false;  // Interrupt found no call to end, so it ends the next one
  bool stopped_ = false;
};

}  // namespace

std::unique_ptr<ImportSource> MakeGrpcImportSource(rpc::ChannelPool* pool, std::vector<std::string> endpoints,
                                                   const SourcePatience& patience) {
  return std::make_unique<GrpcImportSource>(pool, std::move(endpoints), patience);
}

}  // namespace terrane::shard
