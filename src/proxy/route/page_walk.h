// Changes or explains key ranges page by page. Each key is visited exactly once, on the shard that owns it when its page
// is requested. Ranges of one chunk that share a filter are requested together, and the shard skips the keys between
// them.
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
#include "proxy/route/walk_piece.h"
#include "routing/range_proto.h"
#include "routing/resume_key.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// The object keeps itself alive until it ends.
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
  uint64_t writer = 0;  // see v1::WriteGate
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

  void Step() {
    if (pieces.empty()) return Finish(absl::OkStatus());
    const WalkPiece& piece = pieces.front();
    const KeyRange part = NextPart();
    const CallScope scope{collection_, deadline_(), caller_, /*may_read_frozen=*/false, writer};
    auto call = std::make_shared<Call>(environment_, scope, part.min, write_, method_);
    routing::ToProto(part, call->request.mutable_range());
    call->request.set_resume(piece.resume);
    prepare(call->request);
    if (piece.filter != nullptr) call->request.set_filter(*piece.filter);
    call->fits = [part](const routing::ChunkRoute& route) { return route.range.Contains(part); };
    call->then = [self = this->shared_from_this(), part](CallEnd how, const absl::Status& status, Call& call) {
      if (how == CallEnd::kReplan) return self->Step();
      if (!status.ok()) return self->Finish(status);
      if (absl::Status bad = self->Advance(part, call.response); !bad.ok()) return self->Finish(bad);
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

}  // namespace terrane::proxy
