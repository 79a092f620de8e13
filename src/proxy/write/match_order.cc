#include "proxy/write/match_order.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/routing/write_options.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "proxy/read/find_stream.h"
#include "proxy/read/query_plan.h"
#include "proxy/write/first_match.h"

namespace terrane::proxy {
namespace {

constexpr size_t kMostListedBytes = size_t{64} << 20;
constexpr size_t kMostListed = 250'000;
// In the order of an index, the shards take turns instead of working side by side. Each document then has a statement of its own.
constexpr size_t kMostListedInChunks = 1000;
constexpr size_t kMostBytesOfListedStatements = size_t{8} << 20;

// Whether the order can decide if the statement succeeds.
bool MayTakeUniqueValues(const OpenCollection& collection, const v1::WriteStatement& statement) {
  if (MayTakeValues(collection, statement)) return true;
  if (statement.kind() == v1::WriteStatement::DELETE || collection.definitions == nullptr) return false;
  const auto update = routing::UpdateOf(statement, document::Collation());
  const auto top = [](std::string_view path) { return path.substr(0, path.find('.')); };
  for (const v1::Index& index : *collection.definitions) {
    if (!index.unique() || index.name() == "_id_") continue;
    if (!update.ok() || update->may_change_every_path()) return true;
    for (const document::Field& field : document::Fields(index.key())) {
      if (std::ranges::any_of(update->paths(), [&](std::string_view path) { return top(path) == top(field.name); }))
        return true;
    }
  }
  return false;
}

size_t MostToList(const WriteContext& context, const Write& write) {
  const auto map = context.Map();
  const KeyRange keys{write.plan.ranges.front().min, write.plan.ranges.back().max};
  const routing::ChunkRoute* const chunk = map->Find(context.collection->id, keys.min);
  if ((chunk != nullptr && chunk->range.Contains(keys)) || MayTakeUniqueValues(*context.collection, write.statement))
    return kMostListed;
  return std::clamp<size_t>(kMostBytesOfListedStatements / write.statement.ByteSizeLong(), 1, kMostListedInChunks);
}

// The answers so far.
struct MatchList {
  void Take(v1::ShardFindFirstResponse& page, size_t most) {
    const MutexLock lock(mutex);
    if (order.empty()) order = page.order();
    is_in_vain = is_in_vain || page.order().empty() || page.order() != order;
    for (v1::ListedMatch& match : *page.mutable_listed()) {
      bytes += match.shard_key().size() + match.id().size() + match.sort_key().size();
      is_in_vain = is_in_vain || matches.size() == most || bytes > kMostListedBytes;
      if (is_in_vain) return;
      matches.push_back(std::move(match));
    }
  }

  Mutex mutex;
  std::string order ABSL_GUARDED_BY(mutex);
  std::vector<v1::ListedMatch> matches ABSL_GUARDED_BY(mutex);
  size_t bytes ABSL_GUARDED_BY(mutex) = 0;
  bool is_in_vain ABSL_GUARDED_BY(mutex) = false;
};

using Listed = absl::StatusOr<std::optional<std::vector<v1::ListedMatch>>>;

// The shards give the matches in key order. So no document is missed whose indexed fields another write changes meanwhile.
Task<Listed> ListMatches(const WriteContext& context, const Write& write, bool by_ids, std::shared_ptr<Moment> moment) {
  const size_t most = MostToList(context, write);
  v1::ShardFindFirstRequest request = SearchOfWrite(context, write);
  if (by_ids) request.set_order(BsonOfIdOrder());
  request.set_most_listed(static_cast<int64_t>(most + 1));
  request.mutable_search()->clear_began();
  MatchList list;
  const auto take = [&](v1::ShardFindFirstResponse& page) { list.Take(page, most); };
  const auto is_in_vain = [&list](const WalkPage& /*page*/) {
    const MutexLock lock(list.mutex);
    return list.is_in_vain;
  };
  const absl::Status status =
      co_await WalkMatches(context, std::move(request), PiecesOf(write.plan), take, is_in_vain, std::move(moment));
  list.mutex.AssumeHeld();
  // If the filter fails for a document, the write changes those before it.
  if (list.is_in_vain || absl::IsInvalidArgument(status)) co_return std::nullopt;
  TERRANE_CO_RETURN_IF_ERROR(status);
  const bool ties_by_id = context.collection->pattern.is_spread();
  std::ranges::sort(list.matches, {}, [ties_by_id](const v1::ListedMatch& one) {
    return std::tie(one.sort_key(), ties_by_id ? one.id() : one.shard_key(), one.id());
  });
  for (v1::ListedMatch& match : list.matches) match.clear_sort_key();
  co_return std::move(list.matches);
}

}  // namespace

uint64_t SearchBegan(const WriteContext& context, WallTime began) {
  // The clocks of the shards may be behind. An earlier time only lets the write look at more documents.
  constexpr std::chrono::milliseconds kMargin{250};
  const bool follows = began != WallTime() && !context.in_transaction() && context.collection->keys_may_change() &&
                       context.Map()->feature_level() >= kVersion03Level;
  return follows ? HybridSpan(began - kMargin) : 0;
}

Task<Listed> ListInOrderOfRead(const WriteContext& context, const Write& write, WallTime began) {
  const v1::SearchOptions& search = write.statement.search();
  if (write.plan.id || write.plan.ranges.empty() || context.Map()->feature_level() < kVersion03Level)
    co_return std::nullopt;
  const bool by_index = search.in_index_order() &&
                        (HintsOrder(search) || !PreferredOrder(*context.collection, search, write.plan).empty());
  // As before a spread by a hash, a document can take the unique value that one with a smaller `_id` has freed.
  const bool by_ids = !by_index && LacksNaturalOrder(*context.collection, write.plan) &&
                      MayTakeUniqueValues(*context.collection, write.statement);
  if (!by_index && !by_ids) co_return std::nullopt;
  // Without a moment, a document whose key changes could leave one shard before it is asked, and reach another one afterwards.
  const std::shared_ptr<Moment> moment = SearchBegan(context, began) != 0 ? MomentFor(context, {}) : nullptr;
  while (true) {
    Listed listed = co_await ListMatches(context, write, by_ids, moment);
    if (!IsMomentPassed(listed.status())) co_return listed;
    co_await Callback<bool>([&](auto then) { moment->Advance(then); });
  }
}

}  // namespace terrane::proxy
