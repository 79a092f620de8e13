// Reads key ranges from all their shards at once, with one request for each, and gives the results in key order. Ranges may
// move or split meanwhile; each key is read once. This header includes gRPC.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "proxy/route/range_slots.h"
#include "proxy/route/routed_call.h"

namespace terrane::proxy {

// Keeps itself alive while requests are running. After the last page, an error or Stop, none of them refers to the caller.
class RangeWalk : public std::enable_shared_from_this<RangeWalk> {
 public:
  using OnPage = std::function<void(absl::StatusOr<RangePage>)>;
  struct Settings {
    const CallEnvironment* environment = nullptr;
    CallScope scope;                          // its deadline is not used
    std::function<MonotonicTime()> deadline;  // for the next request
    std::deque<WalkPiece> pieces;
    int64_t skip = 0;  // this one and the next: only for scans
    int64_t limit = 0;
  };

  // `request` is a ShardScanRequest, ShardAggregateRequest, ShardCountRequest or ShardFindFirstRequest without routes and
  // ranges. `take` sees each answer, one at a time and in any order; it can be null.
  template <typename Request, typename Response>
  static std::shared_ptr<RangeWalk> Make(Settings settings, ShardMethod<Request, Response> method, Request request,
                                         std::type_identity_t<std::function<void(Response&)>> take = nullptr);
  virtual ~RangeWalk() = default;

  // Calls `then` once, now or on any thread, when the walk has got further. The page may be empty. One call at a time.
  void Next(OnPage then);
  // Passes over all pages.
  void ToEnd(std::function<void(absl::Status)> done);
  // For a caller that wants no more pages.
  void Stop();

 protected:
  RangeWalk(Settings settings, bool has_documents, int64_t bytes_ahead);

  // The call must end with Answered.
  virtual std::shared_ptr<RoutedCall> MakeCall(const CallScope& scope, const std::shared_ptr<RangeBatch>& batch) = 0;
  // `read` is called under the lock, if the answer is wanted.
  void Answered(const RoutedCall* call, RangeBatch& batch, CallEnd how, const absl::Status& status,
                const std::function<RangeAnswer()>& read);

  Settings settings_;

 private:
  void Advance(std::unique_lock<std::mutex> lock);
  void StopLocked();

  const bool has_documents_;
  std::mutex mutex_;
  RangeSlots slots_;
  std::vector<std::shared_ptr<RoutedCall>> running_;
  OnPage waiting_;
  absl::Status error_;
  bool stopped_ = false;
};

template <typename Request, typename Response>
class RangeWalkOf final : public RangeWalk {
 public:
  RangeWalkOf(Settings settings, ShardMethod<Request, Response> method, Request request,
              std::function<void(Response&)> take)
      // A cursor may never want what waits, so a scan reads little ahead.
      : RangeWalk(std::move(settings), kHasDocuments, kScans ? int64_t{256} << 10 : INT64_MAX),
        method_(method),
        request_(std::move(request)),
        take_(std::move(take)) {}

 private:
  using Call = ShardCall<Request, Response>;
  static constexpr bool kScans = std::is_same_v<Request, v1::ShardScanRequest>;
  static constexpr bool kHasDocuments = kScans || std::is_same_v<Request, v1::ShardAggregateRequest>;

  std::shared_ptr<RoutedCall> MakeCall(const CallScope& scope, const std::shared_ptr<RangeBatch>& batch) override {
    const WalkPiece& first = batch->slots[0]->piece;
    auto call = std::make_shared<Call>(settings_.environment, scope, first.range.min, /*write=*/false, method_);
    Request& request = call->request;
    // All pieces have a filter of their own, or none has. That of a pipeline cannot be replaced.
    if constexpr (!std::is_same_v<Request, v1::ShardAggregateRequest>) {
      if (first.filter != nullptr) request_.set_filter(*first.filter);
    }
    request = request_;
    routing::ToProto(first.range, request.mutable_range());
    request.set_resume(first.resume);
    request.mutable_others()->Swap(&batch->others);
    if constexpr (kHasDocuments) request.set_packs(true);
    if constexpr (kScans) {
      request.set_skip(batch->skip);
      request.set_limit(batch->limit);
      request.set_page_bytes(batch->page_bytes);
      request.set_most_page_bytes(batch->most_bytes);
    }
    call->fits = [batch, range = first.range](const routing::ChunkRoute& route) {
      return route.range.Contains(range) && (batch->slots.size() == 1 || route.shard == batch->shard);
    };
    call->then = [this, self = shared_from_this(), batch](CallEnd how, const absl::Status& status, Call& ended) {
      Answered(&ended, *batch, how, status, [&] { return Read(ended.response); });
    };
    return call;
  }

  RangeAnswer Read(Response& response) const {
    RangeAnswer answer{.done = response.done(), .resume = std::move(*response.mutable_resume())};
    answer.ranges.Swap(response.mutable_ranges());
    if constexpr (kHasDocuments) {
      std::optional<PackedStrings> packed = PackedStrings::OfSized(std::move(*response.mutable_packed()));
      answer.is_damaged = !packed;
      answer.documents = std::move(packed).value_or(PackedStrings());
      for (const std::string& of_older_shard : response.documents()) answer.documents.Add(of_older_shard);
    }
    if constexpr (kScans) {
      answer.places = std::move(*response.mutable_places());
      answer.place_ends.Swap(response.mutable_place_ends());
      answer.skipped = response.skipped();
    }
    if (take_) take_(response);
    return answer;
  }

  const ShardMethod<Request, Response> method_;
  Request request_;
  const std::function<void(Response&)> take_;
};

template <typename Request, typename Response>
std::shared_ptr<RangeWalk> RangeWalk::Make(Settings settings, ShardMethod<Request, Response> method, Request request,
                                           std::type_identity_t<std::function<void(Response&)>> take) {
  return std::make_shared<RangeWalkOf<Request, Response>>(std::move(settings), method, std::move(request),
                                                          std::move(take));
}

}  // namespace terrane::proxy
