#include "proxy/write/ordered_commit.h"

#include <map>
#include <set>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "document/server_timestamps.h"
#include "proxy/global/take_values.h"
#include "proxy/write/own_transaction.h"

namespace terrane::proxy {
namespace {

using AllCounts = std::vector<v1::RetryRecord>;

// Timestamps ascend in the order of the statements only if one shard follows the other.
bool MayTakeTimestamps(const WriteContext& context, const v1::WriteStatement& statement) {
  if (statement.kind() == v1::WriteStatement::INSERT) {
    return context.caller->waivers().empty_timestamps &&
           document::HasEmptyTimestamps(statement.update(), context.collection->pattern.paths());
  }
  if (statement.kind() == v1::WriteStatement::DELETE) return false;
  const auto first = document::Fields(statement.update()).begin();
  const bool has_operators = first != std::default_sentinel && first->name.starts_with('$');
  return !has_operators || document::FindDirect(statement.update(), "$currentDate");
}

bool MayJoin(const WriteContext& context, const Write& first, const Write& write, bool takes_values) {
  const v1::WriteStatement& statement = write.statement;
  if (write.inserts() != first.inserts()) return false;
  if (statement.of_many()) return true;
  const bool is_plain_replacement = takes_values && statement.kind() == v1::WriteStatement::REPLACE &&
                                    !document::HasEmptyTimestamps(statement.update(), {});
  if (!is_plain_replacement && MayTakeTimestamps(context, statement)) return false;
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

// False: they cannot share a commit.
bool AddEntriesOfInserts(const WriteContext& context, std::span<Write* const> writes, Transaction* attempt) {
  const OpenCollection& collection = *context.collection;
  const int64_t now_ms = context.NowMs();
  std::vector<WantedEntry> wanted;
  uint64_t revision = 0;
  for (const std::shared_ptr<const OpenGlobalIndex>& index : collection.global_indexes) {
    revision = std::max(revision, index->definition.global().since());
    for (const Write* const write : writes) {
      const v1::WriteStatement& insert = write->statement;
      const routing::GlobalEntry holder{"", collection.id, insert.shard_key(), insert.id(), now_ms};
      if (!AddWantedEntries(index, insert.update(), holder, &wanted).ok() || wanted.size() > kWholeCommitDocuments)
        return false;
    }
  }
  attempt->WithChanges([&](WriteSet& changes) { changes.NoteEntries(collection.id, revision); });
  return collection.KnowsGlobalIndexes() && AddAbsentEntries(wanted, attempt);
}

// The last bit is set, because 0 means no batch.
uint64_t BatchOf(const v1::RetryId& id) {
  return NameOf(id) | 1U;
}

// Lets the shards compute the changes, chunk by chunk. False: a statement has failed, or has found nothing.
Task<bool> Evaluate(const WriteContext& inside, std::span<Write* const> writes, AllCounts* counts) {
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
      if (result.code() != 0 || !has_document) co_return false;
      (*counts)[left.extract(batch.writes[i]).mapped()].Swap(result.mutable_counts());
    }
    std::erase_if(lane, [&left](const Write* write) { return !left.contains(write); });
  }
  co_return true;
}

}  // namespace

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
    if (!inserts && !changed.emplace(statement.shard_key(), statement.id()).second) break;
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
  v1::RecoveryToken token;
  *token.mutable_transaction() = context.environment->session->Take(1);
  token.set_time(HybridSpan(context.HybridPresent()));
  token.set_collection_id(context.collection->id.value());
  token.mutable_primary()->set_shard_key(writes[0]->statement.shard_key());
  token.mutable_primary()->set_id(writes[0]->statement.id());
  const bool inserts = writes[0]->inserts() && !expects_entries;
  OwnTransaction own(context, token);
  // Inserts read nothing, so they need no snapshot.
  const uint64_t time = inserts ? token.time() : 0;
  co_await own.Begin(OwnTransaction::Claims::kNowhere, time);
  const WriteContext& inside = own.inside();
  AllCounts counts(writes.size());
  bool has_all = inserts && AddEntriesOfInserts(context, writes, &own.attempt());
  if (!inserts) has_all = co_await Evaluate(inside, writes, &counts);
  if (!has_all) {
    own.GiveUp(Aborted("the statements run one after the other"));
    co_return AllCounts();
  }
  const std::vector<std::string>& key_paths = context.collection->pattern.paths();
  const bool checks_ids = inserts && !context.caller->waivers().equal_ids &&
                          (key_paths.size() > 1 || key_paths[0] != "_id") &&
                          context.Map()->feature_level() >= kVersion02Level;
  std::vector<WriteSet::OrderedWrite> ordered;
  for (size_t i = 0; i < writes.size(); ++i) {
    const v1::WriteStatement& statement = writes[i]->statement;
    v1::RetryRecord record = counts[i];
    *record.mutable_id() = context.RetryOf(statement);
    if (writes[i]->inserts()) record.set_inserted(1);
    record.set_checksum(statement.checksum());
    record.set_follows(statement.follows());
    record.set_of_one(!statement.of_many() && context.Map()->feature_level() >= kVersion03Level);
    ordered.push_back({statement.shard_key(), statement.id(), inserts ? statement.update() : std::string_view(),
                       record.SerializeAsString(), checks_ids, !statement.of_many()});
  }
  // All times then lie in the lane of the shard that commits.
  const auto map = context.Map();
  const uint32_t time_step = map->feature_level() >= kVersion03Level ? TimeLane::StepFor(map->shards().size()) : 0;
  const auto set_order = [&](WriteSet& changes) {
    if (context.first_open && map->feature_level() >= kVersion03Level)
      changes.NoteFirstOpen(context.session, *context.first_open);
    return changes.SetOrder(context.collection->id, BatchOf(token.transaction()), time_step, std::move(ordered));
  };
  if (!own.attempt().WithChanges(set_order)) {
    own.GiveUp(Aborted("two statements have the same document"));
    co_return AllCounts();
  }
  Counts outcome = co_await own.Commit(v1::RetryRecord());
  if (own.is_in_doubt()) {
    outcome = co_await own.Settle(token);
    if (!outcome.ok()) co_return outcome.status();
  }
  co_return StatusOfOutcome(outcome).ok() ? std::move(counts) : AllCounts();
}

}  // namespace terrane::proxy
