// Reads or changes key ranges page by page. Each key is visited exactly once, on the shard that owns it when its page
// is requested. Ranges of one chunk that share a filter are requested together, and the shard skips the keys between
// them. One page of a scan can cover several chunks of a shard.
//
// If a range moves in the meantime, the next page comes from the new owner and begins at the resume key. If a range is
// split, its parts follow one another. Nothing is started again, so no document is visited twice. This header includes
// gRPC.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/status.h"
#include "proxy/route/routed_call.h"
#include "proxy/route/router.h"
#include "routing/range_proto.h"
#include "routing/resume_key.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// What remains of a range.
struct WalkPiece {
  KeyRange range;  // still to be visited
  // From the last page; its shard key is range.min. Empty: begin with the range.
  std::string resume;
  std::shared_ptr<const std::string> filter;  // one of FilterPlan::range_filters; null: the statement's filter
};

// The ranges that a statement has to visit.
inline std::deque<WalkPiece> PiecesOf(const FilterPlan& plan) {
  std::deque<WalkPiece> pieces;
  for (size_t i = 0; i < plan.ranges.size(); ++i) {
    pieces.push_back({plan.ranges[i], "", plan.range_filters.empty() ? nullptr : plan.range_filters[i]});
  }
  return pieces;
}

// Request and Response belong to ShardScan, ShardCount or ShardModifyMany. The object keeps itself alive until it ends.
// It requests one page at a time, so it needs no locks.
template <typename Request, typename Response>
class PageWalk : public std::enable_shared_from_this<PageWalk<Request, Response>> {
 public:
  using Call = ShardCall<Request, Response>;
  using GoOn = std::function<void(bool)>;

  // `deadline` returns the deadline for the next page.
  PageWalk(const CallEnvironment* environment, CollectionId collection, std::function<MonotonicTime()> deadline,
           const rpc::Call* caller, bool write, typename Call::Method method)
      : environment_(environment),
        collection_(collection),
        deadline_(std::move(deadline)),
        caller_(caller),
        write_(write),
        method_(method) {}

  std::deque<WalkPiece> pieces;
  // The statement has had an answer from this collection (CallScope::may_read_frozen). Each page of a read sets it.
  bool continues = false;
  // Fills in the request, except for route, range and resume.
  std::function<void(Request&)> prepare;
  // Called for each page. go_on(true), now or later, requests the next page; go_on(false) ends the walk with OK. At
  // this time `pieces` contains what remains.
  std::function<void(Response&, GoOn)> page;
  // Called once, at the end or after an error.
  std::function<void(absl::Status)> end;

  void Start() { Step(); }

 private:
  // The part of the next range, or ranges, that one request can cover.
  KeyRange NextPart() const {
    const WalkPiece& piece = pieces.front();
    const auto map = environment_->table->Get();
    const routing::ChunkRoute* route = map->Find(collection_, piece.range.min);
    if (route == nullptr) return piece.range;
    KeyRange part = piece.range.Intersect(route->range);
    if (piece.filter == nullptr) return part;
    size_t together = 0;
    while (together < pieces.size() && pieces[together].filter == piece.filter &&
           route->range.Contains(pieces[together].range)) {
      ++together;
    }
    if (together >= kLeastTogether) part.max = pieces[together - 1].range.max;
    return part;
  }

  // Lets a scan continue with the next chunks, if they are on the same shard.
  void AddNextChunks(const KeyRange& part, Request* request) const {
    if constexpr (kScans) {
      const WalkPiece& piece = pieces.front();
      if (piece.filter != nullptr || !part.max) return;
      const auto map = environment_->table->Get();
      const routing::ChunkRoute* route = map->Find(collection_, part.min);
      if (route == nullptr || route->range.max != part.max) return;
      const ShardName& shard = route->shard;
      while (request->next_size() < kMostNextChunks && route->range.max) {
        route = map->Find(collection_, *route->range.max);
        if (route == nullptr || route->shard != shard || !piece.range.Contains(route->range)) return;
        ToProto(collection_, *route, request->add_next());
      }
    }
  }

  // What the answer to a request for `part` covers.
  static KeyRange Covered(KeyRange part, const Call& call) {
    if constexpr (kScans) {
      const int begun = std::min(call.response.next_begun(), call.request.next_size());
      if (begun > 0) part.max = routing::FromProto(call.request.next(begun - 1).range()).max;
    }
    return part;
  }

  void Step() {
    if (pieces.empty()) return Finish(absl::OkStatus());
    const WalkPiece& piece = pieces.front();
    const KeyRange part = NextPart();
    auto call = std::make_shared<Call>(environment_, CallScope{collection_, deadline_(), caller_, continues}, part.min,
                                       write_, method_);
    routing::ToProto(part, call->request.mutable_range());
    call->request.set_resume(piece.resume);
    AddNextChunks(part, &call->request);
    prepare(call->request);
    // A pipeline has a filter of its own.
    if constexpr (requires { call->request.set_filter(""); }) {
      if (piece.filter != nullptr) call->request.set_filter(*piece.filter);
    }
    call->fits = [part](const routing::ChunkRoute& route) { return route.range.Contains(part); };
    call->then = [self = this->shared_from_this(), part](CallEnd how, const absl::Status& status, Call& call) {
      if (how == CallEnd::kReplan) return self->Step();
      if (!status.ok()) return self->Finish(status);
      if (absl::Status bad = self->Advance(Covered(part, call), call.response); !bad.ok()) return self->Finish(bad);
      self->continues = kScans || std::is_same_v<Request, v1::ShardAggregateRequest>;
      self->page(call.response, [self](bool go_on) {
        if (go_on) {
          self->Step();
        } else {
          self->Finish(absl::OkStatus());
        }
      });
    };
    call->Start();
  }

  absl::Status Advance(const KeyRange& part, const Response& response) {
    if (response.done()) {
      while (!pieces.empty() && part.Contains(pieces.front().range)) pieces.pop_front();
      if (pieces.empty() || !part.max || pieces.front().range.min >= *part.max) return absl::OkStatus();
      pieces.front().range.min = *part.max;
      pieces.front().resume.clear();
      return absl::OkStatus();
    }
    const auto resume = routing::DecodeResume(response.resume());
    if (!resume || !part.Contains(resume->shard_key))
      return Internal("the shard's resume key is outside the requested range");
    while (!pieces.empty() && pieces.front().range.max && *pieces.front().range.max <= resume->shard_key) {
      pieces.pop_front();
    }
    if (pieces.empty() || pieces.front().range.min > resume->shard_key) return absl::OkStatus();
    pieces.front().range.min = resume->shard_key;
    pieces.front().resume = response.resume();
    return absl::OkStatus();
  }

  void Finish(absl::Status status) {
    auto last = std::move(end);
    end = nullptr;
    page = nullptr;  // breaks reference cycles
    prepare = nullptr;
    last(std::move(status));
  }

  // Fewer ranges are requested one by one. That is fast enough, also with shards of earlier versions.
  static constexpr size_t kLeastTogether = 8;
  static constexpr int kMostNextChunks = 15;
  static constexpr bool kScans = std::is_same_v<Request, v1::ShardScanRequest>;

  const CallEnvironment* const environment_;
  const CollectionId collection_;
  const std::function<MonotonicTime()> deadline_;
  const rpc::Call* const caller_;
  const bool write_;
  const typename Call::Method method_;
};

// Divides the pieces at the borders of the map's chunks, and where the filter changes.
inline std::vector<std::deque<WalkPiece>> CutByChunks(const routing::ChunkMap& map, CollectionId collection,
                                                      std::deque<WalkPiece> pieces) {
  std::vector<std::deque<WalkPiece>> walks;
  const routing::ChunkRoute* chunk = nullptr;
  while (!pieces.empty()) {
    WalkPiece piece = std::move(pieces.front());
    pieces.pop_front();
    const routing::ChunkRoute* route = map.Find(collection, piece.range.min);
    if (route != nullptr && !route->range.Contains(piece.range)) {
      pieces.push_front(piece);
      pieces.front().range.min = *route->range.max;
      pieces.front().resume.clear();
      piece.range.max = route->range.max;
    }
    const bool together = !walks.empty() && route != nullptr && route == chunk && piece.filter != nullptr &&
                          piece.filter == walks.back().back().filter;
    if (!together) walks.emplace_back();
    walks.back().push_back(std::move(piece));
    chunk = route;
  }
  return walks;
}

// Visits the parts of a walk in parallel, at most `parallel` at a time. After an error no new part is begun, and `end`
// is called when the running ones have ended. Thread-safe; keeps itself alive.
class Scatter : public std::enable_shared_from_this<Scatter> {
 public:
  using Part = std::deque<WalkPiece>;
  using Each = std::function<void(Part, std::function<void(absl::Status)>)>;
  Scatter(std::vector<Part> parts, Each each, std::function<void(absl::Status)> end)
      : parts_(std::move(parts)), each_(std::move(each)), end_(std::move(end)) {}

  void Start(int parallel) {
    {
      std::lock_guard lock(mutex_);
      running_ = 1;  // counts this function
    }
    for (int i = 0; i < parallel; ++i) Next();
    Ended(absl::OkStatus());
  }

 private:
  void Next() {
    Part part;
    {
      std::lock_guard lock(mutex_);
      if (next_ >= parts_.size() || !status_.ok()) return;
      part = std::move(parts_[next_++]);
      ++running_;
    }
    each_(std::move(part), [self = shared_from_this()](absl::Status status) {
      const bool ok = status.ok();
      if (ok) self->Next();
      self->Ended(std::move(status));
    });
  }

  void Ended(absl::Status status) {
    std::function<void(absl::Status)> end;
    {
      std::lock_guard lock(mutex_);
      if (status_.ok()) status_ = std::move(status);
      if (--running_ > 0) return;
      end = std::move(end_);
      status = status_;
    }
    each_ = nullptr;
    end(status);
  }

  std::mutex mutex_;
  std::vector<Part> parts_;
  Each each_;
  std::function<void(absl::Status)> end_;
  size_t next_ = 0;
  int running_ = 0;
  absl::Status status_;
};

}  // namespace terrane::proxy
