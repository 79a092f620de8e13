#include "proxy/write/ordered_inserts.h"

#include <xxhash.h>

#include <utility>

#include "common/hybrid_clock.h"
#include "document/server_timestamps.h"
#include "proxy/transaction/transactions.h"

namespace terrane::proxy {

size_t CountInsertsToCommit(const StatementContext& context, const std::deque<BulkPart>& parts) {
  constexpr int kSyncsOfACommit = 3;
  constexpr size_t kCommittedBytes = 4 << 20;
  // A commit names no writer, and transactions do not nest.
  if (context.writer != 0 || context.caller == nullptr || context.caller->attachment() != nullptr) return 0;
  const auto map = context.environment->calls->table->Get();
  if (map->feature_level() < kOrderedInsertsLevel) return 0;
  size_t count = 0;
  size_t bytes = 0;
  int runs = 0;
  for (const routing::ChunkRoute* route = nullptr; count < parts.size(); ++count) {
    const BulkPart& part = parts[count];
    bytes += part.operation.update().size() + part.operation.key().ByteSizeLong();
    if (!part.bad.ok() || part.inserted_id.empty() || bytes > kCommittedBytes) break;
    // Timestamps ascend in the order of the inserts only if one shard follows the other.
    if (context.caller->waivers().empty_timestamps &&
        document::HasEmptyTimestamps(part.operation.update(), context.collection->pattern.paths()))
      break;
    if (route != nullptr && route->range.Contains(part.operation.key().shard_key())) continue;
    route = map->Find(context.collection->id, part.operation.key().shard_key());
    if (route == nullptr) break;
    ++runs;
  }
  return runs > kSyncsOfACommit ? count : 0;
}

void CommitInserts(const StatementContext& context, const std::string& session, const std::deque<BulkPart>& parts,
                   size_t count, std::function<void(absl::StatusOr<bool>)> done) {
  const StatementEnvironment& environment = *context.environment;
  v1::RecoveryToken token;
  const v1::RetryId& id = *token.mutable_transaction() = environment.session->Take(1);
  token.set_time(HybridSpan(context.HybridPresent()));
  token.set_collection_id(context.collection->id.value());
  *token.mutable_primary() = parts.front().operation.key();

  const uint64_t batch = XXH3_64bits_withSeed(id.session().data(), id.session().size(), id.statement()) | 1U;
  v1::RetryRecord record;
  record.mutable_id()->set_session(session);
  record.set_inserted(1);
  WriteSet inserts;
  for (size_t i = 0; i < count; ++i) {
    const v1::ShardBulkRequest::Operation& insert = parts[i].operation;
    record.mutable_id()->set_statement(insert.statement());
    if (!inserts.PutInsert(context.collection->id, batch, insert.key(), insert.update(), record.SerializeAsString()))
      return done(false);
  }

  const std::shared_ptr<Transaction> transaction = environment.transactions->Unlisted({.id = id, .time = token.time()});
  transaction->SetPrimary(context.collection->id, token.primary());
  transaction->SetChanges(std::move(inserts));
  const frames::Call& call = *context.caller;
  const auto decided = [done = std::move(done)](const absl::StatusOr<v1::RetryRecord>& outcome, bool in_doubt) {
    if (!outcome.ok() && in_doubt) return done(outcome.status());
    done(StatusOfOutcome(outcome).ok());
  };
  transaction->SendCommit(call, {}, [&environment, &call, token, decided](const auto& outcome, bool in_doubt) {
    if (!in_doubt) return decided(outcome, false);
    SettleOutcome(environment, call, token, [decided](const auto& settled) { decided(settled, true); });
  });
}

}  // namespace terrane::proxy
