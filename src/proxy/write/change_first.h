// Changes the first match in key order, by a filter without the full shard key.
//
// If several chunks can have it, all their shards are asked at once where it is. The change then goes to that chunk. If the
// match is gone by then, perhaps to another shard key, the search begins again.
//
// A repeated write finds its retry record instead (trap T67). It changes a second document only if an earlier chunk has got
// a match since, and that chunk is on another shard or the first attempt still runs. This header includes gRPC.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "proxy/route/page_walk.h"
#include "proxy/write/find_first.h"

namespace terrane::proxy {

// Keeps itself alive, and does one thing at a time.
template <typename Request, typename Response>
class ChangeFirst : public std::enable_shared_from_this<ChangeFirst<Request, Response>> {
 public:
  // Gets an empty response if nothing has matched.
  using Done = std::function<void(const absl::Status&, Response&)>;

  // `request` changes one document, and lacks route and range.
  ChangeFirst(StatementContext context, Modification modification, ShardMethod<Request, Response> method,
              Request request, Done done)
      : context_(std::move(context)),
        m_(std::move(modification)),
        method_(method),
        request_(std::move(request)),
        done_(std::move(done)) {}

  void Start() {
    const auto map = context_.environment->calls->table->Get();
    const std::vector<KeyRange>& ranges = m_.plan.ranges;
    const routing::ChunkRoute* chunk =
        ranges.empty() ? nullptr : map->Find(context_.collection->id, ranges.front().min);
    if (chunk == nullptr || chunk->range.Contains(ranges.back())) return Walk(PiecesOf(m_.plan));
    FindFirst(context_, m_, /*sort=*/"",
              [self = this->shared_from_this()](const auto& found) { self->Located(found); });
  }

 private:
  using Pages = PageWalk<Request, Response>;

  void Located(const absl::StatusOr<v1::ShardFindFirstResponse>& found) {
    if (absl::IsInvalidArgument(found.status()) || absl::IsUnimplemented(found.status()))
      return Walk(PiecesOf(m_.plan));  // an older shard
    if (!found.ok() || !found->has_first()) return done_(found.status(), answer_);
    searches_again_ = !found->changed();
    Walk(PiecesFrom(context_, m_.plan, *found));
  }

  void Walk(std::deque<WalkPiece> pieces) {
    const auto self = this->shared_from_this();
    const auto walk = std::make_shared<Pages>(
        context_.environment->calls, context_.collection->id, [self] { return self->context_.NextDeadline(); },
        context_.caller, /*write=*/true, method_);
    walk->pieces = std::move(pieces);
    walk->writer = context_.writer;
    walk->prepare = [self](Request& page) { page.MergeFrom(self->request_); };
    walk->page = [self](Response& page, const typename Pages::GoOn& go_on) { go_on(!self->Take(page)); };
    walk->end = [self](const absl::Status& status) {
      status.ok() && std::exchange(self->searches_again_, false) ? self->Start() : self->done_(status, self->answer_);
    };
    walk->Start();
  }

  // Returns whether the page has the answer.
  bool Take(Response& page) {
    const bool found = page.matched() + page.deleted() > 0 || page.has_answer();
    searches_again_ = !found && (searches_again_ || (page.vanished() && !context_.collection->unsharded));
    if (found) answer_.Swap(&page);
    return found;
  }

  const StatementContext context_;
  const Modification m_;
  const ShardMethod<Request, Response> method_;
  const Request request_;
  const Done done_;
  Response answer_;
  bool searches_again_ = false;  // after this walk
};

}  // namespace terrane::proxy
