#include "proxy/write/ordered_inserts.h"

#include <xxhash.h>

#include <utility>

#include "common/hybrid_clock.h"
#include "document/server_timestamps.h"
#include "proxy/transaction/transactions.h"

namespace terrane::proxy {

size_t CountInsertsToCommit(const WriteContext& context, const Lane& lane) {
  constexpr size_t kSyncsOfACommit = 3;
  constexpr size_t kCommittedBytes = 4 << 20;
  // A commit names no writer, and transactions do not nest.
  if (lane.size() <= kSyncsOfACommit || context.writer != 0 || context.caller == nullptr || context.in_transaction())
    return 0;
  const auto map = context.Map();
  if (map->feature_level() < kOrderedInsertsLevel) return 0;
  size_t count = 0;
  size_t bytes = 0;
  size_t runs = 0;
  for (const routing::ChunkRoute* route = nullptr; count < lane.size() && lane[count]->inserts(); ++count) {
    const v1::WriteStatement& insert = lane[count]->statement;
    bytes += insert.update().size() + insert.shard_key().size() + insert.id().size();
    if (bytes > kCommittedBytes) break;
    // Timestamps ascend in the order of the inserts only if one shard follows the other.
    if (context.caller->waivers().empty_timestamps &&
        document::HasEmptyTimestamps(insert.update(), context.collection->pattern.paths()))
      break;
    if (route != nullptr && route->range.Contains(insert.shard_key())) continue;
    route = map->Find(context.collection->id, insert.shard_key());
    if (route == nullptr) break;
    ++runs;
  }
  return runs > kSyncsOfACommit ? count : 0;
}

Task<absl::StatusOr<bool>> CommitInserts(const WriteContext& context, std::span<Write* const> inserts) {
  const StatementEnvironment& environment = *context.environment;
  v1::RecoveryToken token;
  const v1::RetryId& id = *token.mutable_transaction() = environment.session->Take(1);
  token.set_time(HybridSpan(context.HybridPresent()));
  token.set_collection_id(context.collection->id.value());
  const uint64_t batch = XXH3_64bits_withSeed(id.session().data(), id.session().size(), id.statement()) | 1U;
  v1::RetryRecord record;
  record.mutable_id()->mutable_session()->assign(context.session);
  record.set_inserted(1);
  WriteSet changes;
  v1::DocumentId key;
  for (const Write* const insert : inserts) {
    key.set_shard_key(insert->statement.shard_key());
    key.set_id(insert->statement.id());
    if (!token.has_primary()) *token.mutable_primary() = key;
    record.mutable_id()->set_statement(insert->statement.number());
    if (!changes.PutInsert(context.collection->id, batch, key, insert->statement.update(), record.SerializeAsString()))
      co_return false;
  }
  const std::shared_ptr<Transaction> transaction = environment.transactions->Unlisted({.id = id, .time = token.time()});
  transaction->SetPrimary(context.collection->id, token.primary());
  transaction->SetChanges(std::move(changes));

  bool is_in_doubt = false;
  Counts outcome = co_await Callback<Counts>([&](auto then) {
    transaction->SendCommit(*context.caller, {}, [&is_in_doubt, then](const Counts& stored, bool in_doubt) {
      is_in_doubt = in_doubt;
      then(stored);
    });
  });
  if (!is_in_doubt) co_return StatusOfOutcome(outcome).ok();
  outcome = co_await Callback<Counts>([&](auto then) { SettleOutcome(environment, *context.caller, token, then); });
  if (!outcome.ok()) co_return outcome.status();
  co_return StatusOfOutcome(outcome).ok();
}

}  // namespace terrane::proxy
