#include "migration/transfer/background_audit.h"

#include <optional>
#include <thread>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/base/strings.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "migration/transfer/export_reader.h"
#include "migration/transfer/long_scan.h"
#include "net/rpc/status.h"
#include "storage/digest.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

// One audit and its thread.
class BackgroundAudits::Run {
 public:
  Run(storage::Store* store, const Options& options, const v1::AuditRequest& request)
      : store_(store),
        options_(options),
        request_(request),
        copy_(request.copy_id()),
        range_(FromProto(request.range())),
        part_bytes_(options.part_bytes),
        thread_([this] { Work(); }) {}
  ~Run() {
    {
      MutexLock lock(mutex_);
      stopping_ = true;
      changed_.notify_all();
    }
    if (thread_.joinable()) thread_.join();
  }

  bool Is(const v1::AuditRequest& request) const {
    return request.run() == request_.run() && FromProto(request.range()) == range_;
  }
  bool Forgotten() const {
    MutexLock lock(mutex_);
    return Clock::System()->Now() - asked_ > options_.forget_after;
  }
  absl::StatusOr<v1::AuditResponse> Answer() {
    MutexLock lock(mutex_);
    asked_ = Clock::System()->Now();
    // The result is kept for a while. With many tiny moves, the stacks of their threads must not be.
    if (result_ && thread_.joinable()) thread_.join();
    if (result_) return *result_;
    v1::AuditResponse answer;
    answer.set_under_way(true);
    answer.set_bytes(bytes_);
    return answer;
  }

 private:
  void Work() {
    YieldToRequests();
    absl::StatusOr<v1::AuditResponse> result = Audit();
    MutexLock lock(mutex_);
    result_ = std::move(result);
  }

  absl::Status Wanted() const {
    MutexLock lock(mutex_);
    if (stopping_) return MakeStatus(absl::StatusCode::kCancelled, "the audit was stopped");
    if (Clock::System()->Now() - asked_ > options_.forget_after) {
      return MakeStatus(absl::StatusCode::kCancelled, "no request for the audit has come for a while");
    }
    return absl::OkStatus();
  }

  absl::StatusOr<v1::AuditResponse> Audit() {
    TERRANE_RETURN_IF_ERROR(AwaitPosition());
    if (options_.await_segments) TERRANE_RETURN_IF_ERROR(options_.await_segments(copy_));
    while (true) {
      LongScan scan(copy_, range_);
      absl::Status status;
      while (status.ok() && !scan.done()) status = HashPart(&scan);
      if (status.ok()) return Compare(scan);
      if (!absl::IsOutOfRange(status)) return status;
      // The oplog was trimmed while the last part was hashed. With smaller parts that is less likely.
      part_bytes_ = std::max(part_bytes_ / 2, options_.range_bytes);
    }
  }

  absl::Status AwaitPosition() {
    constexpr std::chrono::milliseconds kLook{20};
    while (store_->AppliedPosition().value() < request_.min_position()) {
      TERRANE_RETURN_IF_ERROR(Wanted());
      MutexLock lock(mutex_);
      changed_.wait_for(lock, kLook, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_; });
    }
    return absl::OkStatus();
  }

  absl::Status HashPart(LongScan* scan) {
    const auto wanted = [this] { return Wanted(); };
    TERRANE_ASSIGN_OR_RETURN(LongScan::View view, store_->View(copy_));
    TERRANE_RETURN_IF_ERROR(scan->Continue(std::move(view), wanted));
    int64_t hashed = 0;
    absl::Status ended;
    const auto take = [&](const KeyRange& part, const storage::ChunkDigest& digest) {
      scan->Add(part, digest);
      const int64_t bytes = digest.documents.bytes + digest.retries.bytes;
      hashed += bytes;
      MutexLock lock(mutex_);
      bytes_ += bytes;
      return hashed < part_bytes_;
    };
    const auto continues = [&] {
      ended = Wanted();
      return ended.ok();
    };
    const absl::Status status =
        HashSubRanges(*scan->view(), copy_, scan->rest(), options_.range_bytes, take, continues).status();
    if (!ended.ok()) return ended;
    return hashed >= part_bytes_ ? absl::OkStatus() : status;
  }

  absl::StatusOr<v1::AuditResponse> Compare(const LongScan& scan) const {
    TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*scan.view(), copy_));
    const OwnedChunk* chunk = ownership.Find(copy_, range_);
    if (chunk == nullptr) {
      return rpc::WithReason(NotFound("copy ", copy_.value(), " has no chunk ", range_.ToString()),
                             v1::ErrorDetail::NO_SUCH_CHUNK);
    }
    v1::AuditResponse answer;
    answer.set_position(scan.view()->AppliedPosition().value());
    ToProto(scan.total(), answer.mutable_scanned());
    ToProto(chunk->digest, answer.mutable_running());
    if (scan.total() != chunk->digest) {
      answer.set_detail(StrCat("on disk: ", scan.total().ToString(), "; running digest: ", chunk->digest.ToString()));
    }
    return answer;
  }

  storage::Store* const store_;
  const Options options_;
  const v1::AuditRequest request_;
  const CopyId copy_;
  const KeyRange range_;
  int64_t part_bytes_;  // used only by the thread

  mutable Mutex mutex_;
  ConditionVariable changed_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  MonotonicTime asked_ ABSL_GUARDED_BY(mutex_) = Clock::System()->Now();
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<absl::StatusOr<v1::AuditResponse>> result_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

BackgroundAudits::BackgroundAudits(storage::Store* store, const Options& options) : store_(store), options_(options) {}

BackgroundAudits::~BackgroundAudits() = default;

absl::StatusOr<v1::AuditResponse> BackgroundAudits::Ask(const v1::AuditRequest& request) {
  const KeyRange range = FromProto(request.range());
  if (range.Empty()) return InvalidArgument("the range of an audit is empty");
  MutexLock lock(mutex_);
  std::erase_if(runs_, [](const auto& run) { return run.second->Forgotten(); });
  std::unique_ptr<Run>& run = runs_[{CopyId(request.copy_id()), range.min}];
  if (run == nullptr || !run->Is(request)) {
    run.reset();
    run = std::make_unique<Run>(store_, options_, request);
  }
  return run->Answer();
}

}  // namespace terrane::shard
