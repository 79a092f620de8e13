#include "proxy/write/find_first.h"

#include <deque>
#include <memory>
#include <mutex>
#include <tuple>
#include <utility>

#include "document/builder.h"
#include "document/key_encoding.h"
#include "proxy/route/page_walk.h"

namespace terrane::proxy {
namespace {

using FindFirstWalk = PageWalk<v1::ShardFindFirstRequest, v1::ShardFindFirstResponse>;

constexpr int kChunksAtOnce = 8;

// Keeps the first one of all pages. Thread-safe.
class FirstOfPages {
 public:
  void Take(v1::ShardFindFirstResponse& page) {
    std::lock_guard lock(mutex_);
    if (Precedes(page, first_)) first_.Swap(&page);
  }
  v1::ShardFindFirstResponse Get() {
    std::lock_guard lock(mutex_);
    return std::move(first_);
  }

 private:
  static bool Precedes(const v1::ShardFindFirstResponse& a, const v1::ShardFindFirstResponse& b) {
    if (!a.has_first() || !b.has_first()) return a.has_first();
    if (a.changed() || b.changed()) return a.changed();
    return std::tie(a.sort_key(), a.first().shard_key(), a.first().id()) <
           std::tie(b.sort_key(), b.first().shard_key(), b.first().id());
  }

  std::mutex mutex_;
  v1::ShardFindFirstResponse first_;
};

}  // namespace

void FindFirst(const StatementContext& context, const Modification& modification, const std::string& sort,
               std::function<void(absl::StatusOr<v1::ShardFindFirstResponse>)> done) {
  v1::ShardFindFirstRequest request;
  request.set_filter(modification.filter);
  request.set_sort(sort);
  *request.mutable_retry() = modification.retry;
  request.set_now_ms(modification.plan.now_ms);
  auto first = std::make_shared<FirstOfPages>();
  auto each = [context, request = std::move(request), first](std::deque<WalkPiece> pieces,
                                                             std::function<void(absl::Status)> end) {
    auto walk = std::make_shared<FindFirstWalk>(
        context.environment->calls, context.collection->id, [deadline = context.deadline] { return deadline; },
        context.caller, /*write=*/false, kFindFirst);
    walk->pieces = std::move(pieces);
    walk->prepare = [request](v1::ShardFindFirstRequest& page) {
      page.set_filter(request.filter());
      page.set_sort(request.sort());
      *page.mutable_retry() = request.retry();
      page.set_now_ms(request.now_ms());
    };
    walk->page = [first](v1::ShardFindFirstResponse& page, const FindFirstWalk::GoOn& go_on) {
      first->Take(page);
      go_on(true);
    };
    walk->end = std::move(end);
    walk->Start();
  };
  const auto map = context.environment->calls->table->Get();
  std::make_shared<Scatter>(CutByChunks(*map, context.collection->id, PiecesOf(modification.plan)), std::move(each),
                            [first, done = std::move(done)](const absl::Status& status) {
                              if (!status.ok()) return done(status);
                              done(first->Get());
                            })
      ->Start(kChunksAtOnce);
}

bool MustFindEarlierChange(const StatementContext& context, const Modification& m) {
  const bool in_transaction = context.caller != nullptr && context.caller->attachment() != nullptr;
  return !m.plan.shard_key && !m.plan.id && !m.knows_earlier_change && !in_transaction &&
         context.environment->catalog->Frozen(*context.collection) != nullptr;
}

void FindEarlierChange(const StatementContext& context, Modification modification,
                       std::function<void(absl::StatusOr<Modification>)> done) {
  using document::Builder;
  Modification nothing;
  nothing.retry = modification.retry;
  nothing.plan.ranges = {KeyRange()};
  nothing.filter =
      Builder()
          .Append(context.collection->pattern.paths().front(), Builder().Append("$in", document::ArrayBuilder()))
          .Finish();
  FindFirst(context, nothing, Builder().Append("_id", 1).Finish(),
            [m = std::move(modification), done = std::move(done)](const auto& found) mutable {
              if (!found.ok()) return done(found.status());
              m.knows_earlier_change = true;
              if (found->changed()) {
                const std::string& key = found->first().shard_key();
                m.plan.ranges = {{key, document::PrefixEnd(key)}};
                m.plan.range_filters.clear();
              }
              done(std::move(m));
            });
}

}  // namespace terrane::proxy
