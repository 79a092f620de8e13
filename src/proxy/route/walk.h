// Reads from many shards at once, page by page. Chunks may move or split meanwhile; each document is read once. Every request
// that searches uses it. This header includes gRPC.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/mutex.h"
#include "proxy/route/routed_call.h"
#include "proxy/route/walk_page.h"

namespace terrane::proxy {

class Walk;

// Decides which shard a walk asks for what, and which results come next: in key order (route/key_order.h), or in a sort order
// (read/sorted_order.h). The walk calls it under its lock.
class WalkOrder {
 public:
  virtual ~WalkOrder() = default;
  // nullopt: the next page needs more answers.
  virtual absl::StatusOr<std::optional<WalkPage>> Take(const Room& room) = 0;
  // Of the documents that wait.
  virtual int64_t BytesAhead() const = 0;
  // Calls walk.Ask for each request that is due now.
  virtual void AskShards(const routing::ChunkMap& map, Walk& walk) = 0;
};

// Keeps itself alive while requests are running. After the last page, an error or Stop, none of them refers to the caller.
class Walk final : public std::enable_shared_from_this<Walk> {
 public:
  struct Settings {
    size_t ShardsAtOnce() const;

    const CallEnvironment* environment = nullptr;
    CallScope scope;                          // its deadline is not used
    std::function<MonotonicTime()> deadline;  // for the next request
    bool follows_keys = false;                // in key order: sets SearchOptions.began
  };

  Walk(Settings settings, std::unique_ptr<WalkOrder> order)
      : settings_(std::move(settings)), order_(std::move(order)) {}

  // Awaitable. Yields a page on any thread when the walk has got further. The page may be empty. One call at a time.
  auto Next(const Room& room = {}) {
    return Callback<absl::StatusOr<WalkPage>>([this, room](auto then) { Advance(room, then); });
  }
  int64_t BytesAhead();
  // For a caller that wants no more pages.
  void Stop();

  // Only for the order, which completes the call. Unless the walk has stopped, take(how, status, response) gets the answer
  // under the lock. Its error ends the walk.
  template <typename Request, typename Response, typename Take>
  ShardCall<Request, Response>& Ask(ShardMethod<Request, Response> method, const std::string& shard_key, Take take) {
    using Call = ShardCall<Request, Response>;
    mutex_.AssumeHeld();
    settings_.scope.deadline = settings_.deadline();
    const auto call =
        std::make_shared<Call>(settings_.environment, settings_.scope, shard_key, /*write=*/false, method);
    call->then = [self = shared_from_this(), take = std::move(take)](CallEnd how, const absl::Status& status,
                                                                     Call& ended) {
      self->Answered(ended, how, status, [&](CallEnd end) { return take(end, status, ended.response); });
    };
    running_.push_back(call);
    return *call;
  }
  // Also for the order: a shard has given results, so after a resharding the walk continues in the old collection.
  void StayInCollection() {
    mutex_.AssumeHeld();
    settings_.scope.may_read_frozen = true;
  }
  // Also only for the order.
  CollectionId collection() const {
    mutex_.AssumeHeld();
    return settings_.scope.collection;
  }

 private:
  using OnPage = std::function<void(absl::StatusOr<WalkPage>)>;

  void Advance(const Room& room, OnPage then);
  void Answered(const RoutedCall& call, CallEnd how, const absl::Status& status,
                const std::function<absl::Status(CallEnd)>& take);
  void AdvanceAndUnlock() ABSL_UNLOCK_FUNCTION(mutex_);
  void StopLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  Settings settings_ ABSL_GUARDED_BY(mutex_);
  const std::unique_ptr<WalkOrder> order_ ABSL_PT_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<RoutedCall>> running_ ABSL_GUARDED_BY(mutex_);
  OnPage waiting_ ABSL_GUARDED_BY(mutex_);
  Room room_ ABSL_GUARDED_BY(mutex_);
  absl::Status error_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace terrane::proxy
