#include "proxy/write/ordered_commit.h"

#include <map>
#include <set>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "document/server_timestamps.h"
#include "net/rpc/retry_id_lifetime.h"
#include "proxy/global/take_values.h"
#include "proxy/write/own_transaction.h"

namespace terrane::proxy {
namespace {

using AllCounts = std::vector<v1::RetryRecord>;

bool NamesTimestamp(std::string_view update) {
  const std::optional<document::ValueView> dates = document::FindDirect(update, "$currentDate");
  return dates && (dates->type() != document::Type::kDocument || dates->AsDocument().contains("timestamp"));
}

bool MayJoin(const WriteContext& context, const Write& first, const Write& write, bool takes_values) {
  const v1::WriteStatement& statement = write.statement;
  if (write.inserts() != first.inserts()) return false;
  if (statement.of_many()) return true;
  if (MayTakeTimestamps(context, statement) || (statement.kind() == v1::WriteStatement::REPLACE && !takes_values))
    return false;
  return write.inserts() || (statement.scope() == v1::WriteStatement::NAMED && (takes_values || !statement.upsert()) &&
                             !statement.has_returned() && !MayChangeKey(*context.collection, write));
}

bool HasGlobalValues(const OpenCollection& collection, std::string_view inserted) {
  return std::ranges::any_of(collection.global_indexes, [inserted](const auto& index) {
    const document::IndexKey& key = index->key;
    return (!key.sparse() && !key.filter()) ||
           !key.EntriesOf(inserted).value_or(document::IndexKey::Entries()).values.empty();
  });
}

// The last bit is set, because 0 means no batch.
uint64_t BatchOf(const v1::RetryId& id) {
  return NameOf(id) | 1U;
}

// Its document follows when the statements are known.
v1::RecoveryToken NewPlaceOfOutcome(const WriteContext& context) {
  v1::RecoveryToken token;
  *token.mutable_transaction() = context.environment->session->Take(1);
  token.set_time(HybridSpan(context.HybridPresent()));
  token.set_collection_id(context.collection->id.value());
  return token;
}

}  // namespace

bool MayTakeTimestamps(const WriteContext& context, const v1::WriteStatement& statement) {
  if (statement.kind() == v1::WriteStatement::INSERT) {
    return context.caller->waivers().empty_timestamps &&
           document::HasEmptyTimestamps(statement.update(), context.collection->pattern.paths());
  }
  if (statement.kind() == v1::WriteStatement::DELETE) return false;
  if (statement.kind() == v1::WriteStatement::REPLACE) return document::HasEmptyTimestamps(statement.update(), {});
  const auto first = document::Fields(statement.update()).begin();
  const bool has_operators = first != std::default_sentinel && first->name.starts_with('$');
  return !has_operators || NamesTimestamp(statement.update());
}

bool AddWantedEntriesOfInsert(const WriteContext& context, const v1::WriteStatement& insert,
                              std::vector<WantedEntry>* wanted) {
  const OpenCollection& collection = *context.collection;
  const routing::GlobalEntry holder{"", collection.id, insert.shard_key(), insert.id(), context.NowMs()};
  const auto adds = [&](const auto& index) { return AddWantedEntries(index, insert.update(), holder, wanted).ok(); };
  return std::ranges::all_of(collection.global_indexes, adds) && wanted->size() <= kWholeCommitDocuments;
}

OrderedCommit::OrderedCommit(const WriteContext& context)
    : context_(context), own_(context, NewPlaceOfOutcome(context)) {}

Task<bool> OrderedCommit::Begin(bool reads) {
  return own_.Begin(OwnTransaction::Claims::kNowhere, reads ? 0 : own_.place().time());
}

Task<bool> OrderedCommit::BeginWithAllWrites() {
  own_.AskShardsForTimes(/*skips_unchanged=*/false);
  return Begin(/*reads=*/true);
}

Task<bool> OrderedCommit::Evaluate(std::span<Write* const> writes, AllCounts* counts, bool may_miss) {
  const WriteContext& inside = own_.inside();
  // In another order, a statement could take a value that a later one frees.
  const auto takes_values = [&inside](const Write* write) {
    return !write->inserts() && MayTakeValues(*inside.collection, write->statement);
  };
  const bool keeps_order = std::ranges::any_of(writes, takes_values);
  std::map<const Write*, size_t> left;
  for (size_t i = 0; i < writes.size(); ++i) left.emplace(writes[i], i);
  for (Lane lane(writes.begin(), writes.end()); !lane.empty();) {
    const WriteBatch batch = NextBatch(inside.RoutingBy(*inside.Map()), lane, /*ordered=*/keeps_order, lane.size());
    ShardWrite sent(inside);
    sent.request.set_ordered(true);
    for (const Write* const write : batch.writes) {
      v1::WriteStatement& statement = *sent.request.add_statements() = write->statement;
      statement.clear_chunk();
    }
    const absl::StatusOr<bool> was_sent = co_await sent.Send();
    if (!was_sent.value_or(false) || !sent.response.results(0).done()) co_return false;
    for (size_t i = 0; i < batch.writes.size(); ++i) {
      v1::WriteResult& result = *sent.response.mutable_results(static_cast<int>(i));
      if (!result.done()) break;
      const bool has_document =
          batch.writes[i]->inserts() || result.counts().matched() + result.counts().inserted() == 1;
      if (result.code() != 0 || (!has_document && !may_miss)) co_return false;
      (*counts)[left.extract(batch.writes[i]).mapped()].Swap(result.mutable_counts());
    }
    std::erase_if(lane, [&left](const Write* write) { return !left.contains(write); });
  }
  co_return true;
}

bool OrderedCommit::AddEntries(std::span<const WantedEntry> wanted) {
  const OpenCollection& collection = *context_.collection;
  uint64_t revision = 0;
  for (const std::shared_ptr<const OpenGlobalIndex>& index : collection.global_indexes)
    revision = std::max(revision, index->definition.global().since());
  attempt().WithChanges([&](WriteSet& changes) { changes.NoteEntries(collection.id, revision); });
  const auto needs_search = [](const WantedEntry& one) { return LacksLostEntries(*one.index); };
  return collection.KnowsGlobalIndexes() && std::ranges::none_of(wanted, needs_search) &&
         AddAbsentEntries(wanted, &attempt());
}

v1::RetryRecord OrderedCommit::RecordOf(const Write& write, v1::RetryRecord counts) const {
  const v1::WriteStatement& statement = write.statement;
  *counts.mutable_id() = context_.RetryOf(statement);
  if (write.inserts()) counts.set_inserted(1);
  counts.set_checksum(statement.checksum());
  counts.set_follows(statement.follows());
  counts.set_of_one(!statement.of_many() && context_.Map()->feature_level() >= kVersion03Level);
  return counts;
}

void OrderedCommit::Add(const Write& write, v1::RetryRecord counts, bool is_unseen, bool is_named) {
  const v1::WriteStatement& statement = write.statement;
  const uint32_t level = context_.Map()->feature_level();
  const std::span<const std::string> key_paths = context_.collection->pattern.visible_paths();
  const bool checks_id = is_unseen && !context_.caller->waivers().equal_ids &&
                         (key_paths.size() > 1 || key_paths[0] != "_id") && level >= kVersion02Level;
  ordered_.push_back({statement.shard_key(), statement.id(), is_unseen ? statement.update() : std::string_view(),
                      RecordOf(write, std::move(counts)).SerializeAsString(), checks_id, is_named});
}

void OrderedCommit::GiveUp() {
  own_.GiveUp(Aborted("the statements run one after the other"));
}

Task<absl::StatusOr<bool>> OrderedCommit::Commit() {
  if (ordered_.empty()) {
    own_.GiveUp(Aborted("no statement has found a document"));
    co_return true;
  }
  own_.MoveOutcome(ordered_[0].shard_key, ordered_[0].id);
  // All times then lie in the lane of the shard that commits.
  const auto map = context_.Map();
  const uint32_t time_step = map->feature_level() >= kVersion03Level ? TimeLane::StepFor(map->shards().size()) : 0;
  const auto set_order = [&](WriteSet& changes) {
    if (context_.first_open && map->feature_level() >= kVersion03Level)
      changes.NoteFirstOpen(context_.session, *context_.first_open);
    return changes.SetOrder(context_.collection->id, BatchOf(own_.place().transaction()), time_step,
                            std::move(ordered_));
  };
  if (!attempt().WithChanges(set_order)) {
    own_.GiveUp(Aborted("two statements have the same document"));
    co_return false;
  }
  co_return co_await SendCommit();
}

Task<absl::StatusOr<bool>> OrderedCommit::CommitMatches(std::span<Write* const> writes,
                                                        std::span<const v1::RetryRecord> counts) {
  own_.MoveOutcome(writes[0]->statement.shard_key(), writes[0]->statement.id());
  const int64_t expires_ms = (context_.HybridPresent() + rpc::kRetryIdProtects * 3 / 2).count();
  for (size_t i = 0; i < writes.size(); ++i) {
    v1::RetryRecord record = RecordOf(*writes[i], counts[i]);
    record.set_expires_ms(expires_ms);
    const WriteSet::Key key{context_.collection->id, writes[i]->statement.shard_key(), writes[i]->statement.id()};
    if (attempt().WithChanges([&](WriteSet& changes) { return changes.AddRetryOfMatch(key, record); })) continue;
    GiveUp();
    co_return false;
  }
  co_return co_await SendCommit();
}

Task<absl::StatusOr<bool>> OrderedCommit::SendCommit() {
  Counts outcome = co_await own_.Commit(v1::RetryRecord());
  if (own_.is_in_doubt()) {
    outcome = co_await own_.Settle(own_.place());
    if (!outcome.ok()) co_return outcome.status();
  }
  co_return StatusOfOutcome(outcome).ok();
}

size_t CountWritesToCommit(const WriteContext& context, std::span<Write* const> lane) {
  constexpr size_t kCommittedBytes = 4 << 20;
  constexpr size_t kMostWithEntries = 2000;
  if (lane.empty() || context.caller == nullptr || context.in_transaction()) return 0;
  const OpenCollection& collection = *context.collection;
  const v1::WriteStatement& first = lane[0]->statement;
  // Its shard knows best whether a single update takes a value.
  if (lane.size() == 1 && !(lane[0]->inserts() && HasGlobalValues(collection, first.update()))) return 0;
  const bool takes_values = first.of_many() || MayTakeValues(collection, first);
  if (!takes_values && (lane.size() <= kSyncsOfACommit || context.writer != 0 || collection.unsharded)) return 0;
  const bool inserts = lane[0]->inserts();
  const auto map = context.Map();
  if (map->feature_level() < (inserts ? kOrderedInsertsLevel : kVersion02Level)) return 0;
  size_t count = 0;
  size_t bytes = 0;
  size_t runs = 0;
  std::set<const routing::ChunkRoute*> chunks;
  std::set<std::pair<std::string_view, std::string_view>> changed;
  for (const routing::ChunkRoute* route = nullptr; count < lane.size() && (inserts || count < kMostChangesInCommit);
       ++count) {
    const v1::WriteStatement& statement = lane[count]->statement;
    bytes += statement.update().size() + statement.shard_key().size() + statement.id().size();
    if (bytes > kCommittedBytes || !MayJoin(context, *lane[0], *lane[count], takes_values)) break;
    // A commit has one event for a document.
    const std::string_view key = collection.pattern.is_spread() ? std::string_view() : statement.shard_key();
    if (!inserts && !changed.emplace(key, statement.id()).second) break;
    if (route != nullptr && route->range.Contains(statement.shard_key())) continue;
    route = map->Find(context.collection->id, statement.shard_key());
    if (route == nullptr) break;
    if (!inserts) chunks.insert(route);
    ++runs;
  }
  if (takes_values) return inserts || count > 1 ? std::min(count, kMostWithEntries) : 0;
  // To ask a chunk for its changes costs less than half a sync.
  return runs > kSyncsOfACommit + chunks.size() / 2 ? count : 0;
}

Task<absl::StatusOr<AllCounts>> CommitInOrder(const WriteContext& context, std::span<Write* const> writes,
                                              bool expects_entries) {
  const bool are_unseen = writes[0]->inserts() && !expects_entries;
  OrderedCommit commit(context);
  co_await commit.Begin(/*reads=*/!are_unseen);
  AllCounts counts(writes.size());
  bool has_all = false;
  if (are_unseen) {
    std::vector<WantedEntry> wanted;
    const auto adds = [&](const Write* write) { return AddWantedEntriesOfInsert(context, write->statement, &wanted); };
    has_all = std::ranges::all_of(writes, adds) && commit.AddEntries(wanted);
  } else {
    has_all = co_await commit.Evaluate(writes, &counts, /*may_miss=*/false);
  }
  if (!has_all) {
    commit.GiveUp();
    co_return AllCounts();
  }
  const bool changes_keys = writes[0]->statement.of_many() && context.collection->pattern.is_spread_by_field() &&
                            MayChangeKey(*context.collection, *writes[0]);
  for (size_t i = 0; i < writes.size() && !changes_keys; ++i)
    commit.Add(*writes[i], counts[i], are_unseen, /*is_named=*/!writes[i]->statement.of_many());
  const Task<absl::StatusOr<bool>> sending = changes_keys ? commit.CommitMatches(writes, counts) : commit.Commit();
  TERRANE_CO_ASSIGN_OR_RETURN(const bool has_passed, co_await sending);
  co_return has_passed ? std::move(counts) : AllCounts();
}

}  // namespace terrane::proxy
