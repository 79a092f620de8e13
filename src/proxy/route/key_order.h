// Walks key ranges with one request for each shard, and gives the results in key order. This header includes gRPC.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "proxy/route/range_slots.h"
#include "proxy/route/walk.h"

namespace terrane::proxy {

template <typename Request, typename Response>
class KeyOrder final : public WalkOrder {
 public:
  KeyOrder(const Walk::Settings& settings, std::deque<WalkPiece> pieces, ShardMethod<Request, Response> method,
           Request request, std::function<void(Response&)> take)
      : slots_(std::move(pieces), LimitsOf(request, settings.ShardsAtOnce())),
        follows_keys_(settings.follows_keys),
        method_(method),
        request_(std::move(request)),
        take_(std::move(take)) {}

  absl::StatusOr<std::optional<WalkPage>> Take(const Room& room) override {
    std::optional<WalkPage> page = slots_.Take(room);
    if (page) page->began = request_.search().began();
    return page;
  }
  int64_t BytesAhead() const override { return slots_.BytesAhead(); }
  void AskShards(const routing::ChunkMap& map, Walk& walk) override {
    for (RangeBatch& batch : slots_.Ask(map, walk.collection()))
      Ask(walk, std::make_shared<RangeBatch>(std::move(batch)));
  }

 private:
  static constexpr bool kScans = std::is_same_v<Request, v1::ShardScanRequest>;
  static constexpr bool kHasDocuments = kScans || std::is_same_v<Request, v1::ShardAggregateRequest>;

  static RangeSlots::Limits LimitsOf(const Request& request, size_t shards) {
    // A cursor may never want what waits, so a scan reads little ahead.
    if constexpr (kScans) return {request.skip(), request.limit(), shards, int64_t{256} << 10};
    return {.shards = shards, .bytes_ahead = INT64_MAX};
  }

  void Ask(Walk& walk, const std::shared_ptr<RangeBatch>& batch) {
    const WalkPiece& first = batch->slots[0]->piece;
    auto& call = walk.Ask(method_, first.range.min, std::bind_front(&KeyOrder::Answered, this, &walk, batch));
    Request& request = call.request;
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
    call.fits = [batch, range = first.range](const routing::ChunkRoute& route) {
      return route.range.Contains(range) && (batch->slots.size() == 1 || route.shard == batch->shard);
    };
  }

  absl::Status Answered(Walk* walk, const std::shared_ptr<RangeBatch>& batch, CallEnd how, const absl::Status& status,
                        Response& response) {
    if (how == CallEnd::kLeftOut) {
      RangeAnswer nothing{.done = true};
      for (size_t i = 0; i < batch->slots.size(); ++i) nothing.ranges.Add()->set_done(true);
      return slots_.Answered(*batch, std::move(nothing));
    }
    if (how != CallEnd::kReplan) {
      if (status.ok() && kHasDocuments) walk->StayInCollection();
      if (status.ok() && follows_keys_ && request_.search().began() == 0) {
        const v1::ReadTimes& times = response.times();
        request_.mutable_search()->set_began(times.moment() != 0 ? times.moment() : times.applied());
      }
      if (status.ok()) return slots_.Answered(*batch, Read(response));
      if (!kHasDocuments || slots_.IsFirst(*batch) || IsMomentPassed(status)) return status;
      batch->slots[0]->only_first = true;  // the statement may never need this range
    }
    RangeSlots::Reopen(*batch);
    return absl::OkStatus();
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

  RangeSlots slots_;
  const bool follows_keys_;
  const ShardMethod<Request, Response> method_;
  Request request_;
  const std::function<void(Response&)> take_;
};

// `request` is a ShardScanRequest, ShardAggregateRequest, ShardCountRequest or ShardFindFirstRequest without routes and ranges.
// `take` sees each answer, one at a time and in any order; it can be null.
template <typename Request, typename Response>
std::shared_ptr<Walk> WalkInKeyOrder(Walk::Settings settings, std::deque<WalkPiece> pieces,
                                     ShardMethod<Request, Response> method, Request request,
                                     std::type_identity_t<std::function<void(Response&)>> take = nullptr) {
  auto order = std::make_unique<KeyOrder<Request, Response>>(settings, std::move(pieces), method, std::move(request),
                                                             std::move(take));
  return std::make_shared<Walk>(std::move(settings), std::move(order));
}

}  // namespace terrane::proxy
