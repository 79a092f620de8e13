#include "proxy/write/find_first.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <tuple>
#include <utility>

#include "document/builder.h"
#include "document/key_encoding.h"
#include "proxy/route/page_walk.h"
#include "proxy/route/range_walk.h"

namespace terrane::proxy {
namespace {

// Keeps the first one of all pages. Thread-safe.
class FirstOfPages {
 public:
  void Take(v1::ShardFindFirstResponse& page) {
    std::lock_guard lock(mutex_);
    if (Precedes(page, first_)) first_.Swap(&page);
  }
  // In key order: whether the keys from this one on cannot have an earlier match.
  bool IsBefore(const std::string& key) {
    std::lock_guard lock(mutex_);
    return first_.has_first() && (first_.changed() || first_.first().shard_key() < key);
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

v1::ShardFindFirstRequest FindFirstRequestOf(const Modification& modification, const std::string& sort) {
  v1::ShardFindFirstRequest request;
  request.set_filter(modification.filter);
  request.set_sort(sort.empty() ? document::Builder().Finish() : sort);
  *request.mutable_retry() = modification.retry;
  request.set_now_ms(modification.plan.now_ms);
  *request.mutable_search() = modification.search;
  return request;
}

void WalkToFirstKey(const std::shared_ptr<RangeWalk>& walk, const std::shared_ptr<FirstOfPages>& first,
                    const frames::Done& done) {
  walk->Next([walk, first, done](const absl::StatusOr<RangePage>& page) {
    if (!page.ok()) return done(page.status());
    const std::optional<WalkPiece>& rest = page->rest;
    if (rest && !first->IsBefore(rest->range.min)) return WalkToFirstKey(walk, first, done);
    walk->Stop();
    done(absl::OkStatus());
  });
}

}  // namespace

void FindFirst(const StatementContext& context, const Modification& modification, const std::string& sort,
               std::function<void(absl::StatusOr<v1::ShardFindFirstResponse>)> done) {
  const auto first = std::make_shared<FirstOfPages>();
  const auto walk = RangeWalk::Make({context.environment->calls, context.Scope(),
                                     [context] { return context.NextDeadline(); }, PiecesOf(modification.plan)},
                                    kFindFirst, FindFirstRequestOf(modification, sort),
                                    [first](v1::ShardFindFirstResponse& page) { first->Take(page); });
  const frames::Done ended = [first, done = std::move(done)](const absl::Status& status) {
    status.ok() ? done(first->Get()) : done(status);
  };
  sort.empty() ? WalkToFirstKey(walk, first, ended) : walk->ToEnd(ended);
}

std::deque<WalkPiece> PiecesFrom(const StatementContext& context, const FilterPlan& plan,
                                 const v1::ShardFindFirstResponse& found) {
  const std::string& key = found.first().shard_key();
  const auto map = context.environment->calls->table->Get();
  const routing::ChunkRoute* const chunk = map->Find(context.collection->id, key);
  if (found.changed() || chunk == nullptr) return {WalkPiece{{key, document::PrefixEnd(key)}, "", nullptr}};
  const KeyRange rest{key, chunk->range.max};
  std::deque<WalkPiece> pieces = PiecesOf(plan);
  std::erase_if(pieces, [&rest](const WalkPiece& piece) { return !piece.range.Overlaps(rest); });
  for (WalkPiece& piece : pieces) piece.range = piece.range.Intersect(rest);
  return pieces;
}

void FindBusyPieces(const StatementContext& context, const Modification& modification,
                    std::function<void(std::deque<WalkPiece>)> done) {
  constexpr size_t kFewChunks = 8;
  std::deque<WalkPiece> pieces = PiecesOf(modification.plan);
  // Keys that a filter names one by one are likely to exist.
  if (pieces.size() > kFewChunks) return done(std::move(pieces));
  auto chunks = CutByChunks(*context.environment->calls->table->Get(), context.collection->id, pieces);
  if (chunks.size() <= kFewChunks) return done(std::move(pieces));
  v1::ShardFindFirstRequest request = FindFirstRequestOf(modification, /*sort=*/"");
  request.set_wants_idle(true);
  // The question only saves requests. So it gets little time, and an old or dead shard is no error here.
  const MonotonicTime now = context.clock().Now();
  const MonotonicTime deadline =
      now + std::min<MonotonicTime>(std::chrono::milliseconds(500), (context.NextDeadline() - now) / 4);
  const auto idle = std::make_shared<std::map<std::string, KeyRange>>();  // by their first keys
  const auto take = [idle](const v1::ShardFindFirstResponse& page) {
    for (const v1::KeyRange& range : page.idle()) idle->emplace(range.min(), routing::FromProto(range));
  };
  RangeWalk::Make({context.environment->calls, context.Scope(), [deadline] { return deadline; }, std::move(pieces)},
                  kFindFirst, std::move(request), take)
      ->ToEnd([idle, chunks = std::move(chunks), done = std::move(done)](const absl::Status&) {
        const auto is_busy = [&idle](const WalkPiece& piece) {
          const auto found = idle->find(piece.range.min);
          return found == idle->end() || !found->second.Contains(piece.range);
        };
        std::deque<WalkPiece> busy;
        for (const auto& chunk : chunks) std::ranges::copy_if(chunk, std::back_inserter(busy), is_busy);
        done(std::move(busy));
      });
}

bool MustFindEarlierChange(const StatementContext& context, const Modification& m) {
  const bool in_transaction = context.caller != nullptr && context.caller->attachment() != nullptr;
  return !m.plan.shard_key && !m.plan.id && !m.knows_earlier_change && !in_transaction &&
         context.environment->catalog->Frozen(*context.collection) != nullptr;
}

void FindRetryRecord(const StatementContext& context, const v1::RetryId& retry,
                     std::function<void(absl::StatusOr<std::string>)> done) {
  using document::Builder;
  Modification nothing;
  nothing.retry = retry;
  nothing.plan.ranges = {KeyRange()};
  nothing.filter =
      Builder()
          .Append(context.collection->pattern.paths().front(), Builder().Append("$in", document::ArrayBuilder()))
          .Finish();
  FindFirst(context, nothing, Builder().Append("_id", 1).Finish(), [done = std::move(done)](const auto& found) {
    found.ok() ? done(found->first().shard_key()) : done(found.status());
  });
}

void FindEarlierChange(const StatementContext& context, Modification modification,
                       std::function<void(absl::StatusOr<Modification>)> done) {
  const v1::RetryId retry = modification.retry;
  FindRetryRecord(context, retry, [m = std::move(modification), done = std::move(done)](const auto& key) mutable {
    if (!key.ok()) return done(key.status());
    m.knows_earlier_change = true;
    if (!key->empty()) {
      m.plan.ranges = {{*key, document::PrefixEnd(*key)}};
      m.plan.range_filters.clear();
    }
    done(std::move(m));
  });
}

}  // namespace terrane::proxy
