#include "proxy/global/late_entries.h"

#include <algorithm>
#include <vector>

#include "proxy/global/take_values.h"

namespace terrane::proxy {
namespace {

constexpr size_t kLateValuesAtOnce = 2000;

struct LateIndexes {
  std::shared_ptr<const OpenCollection> collection;  // null: no collection has any
  std::vector<std::shared_ptr<const OpenGlobalIndex>> indexes;
  uint64_t revision = 0;  // of the schema that has all of them
};

// Of one collection. What this proxy cannot open is left to the shards, which refuse the commit.
LateIndexes FindLateIndexes(Transaction* transaction) {
  Catalog& catalog = *transaction->environment().catalog;
  const auto revisions = transaction->WithChanges([](const WriteSet& changes) { return changes.entries_revisions(); });
  for (const auto& [id, revision] : revisions) {
    LateIndexes late{catalog.Known(id).value_or(nullptr), {}};
    if (late.collection == nullptr || !late.collection->KnowsGlobalIndexes()) continue;
    for (const std::shared_ptr<const OpenGlobalIndex>& index : late.collection->global_indexes) {
      const uint64_t since = index->definition.global().since();
      if (since > revision) late.indexes.push_back(index);
      late.revision = std::max(late.revision, since);
    }
    if (!late.indexes.empty()) return late;
  }
  return {};
}

absl::StatusOr<std::vector<WantedEntry>> ValuesOfChanges(const WriteSet& changes, const LateIndexes& late) {
  std::vector<WantedEntry> wanted;
  absl::Status status;
  changes.ForEachDocument(late.collection->id, [&](const WriteSet::Key& key, std::string_view document) {
    const routing::GlobalEntry holder{"", late.collection->id, std::get<1>(key), std::get<2>(key), 0};
    for (const auto& index : late.indexes) status.Update(AddWantedEntries(index, document, holder, &wanted));
  });
  if (!status.ok()) return status;
  return wanted;
}

// As a shard would have answered the statements.
v1::ShardWriteResponse AsTaken(std::span<const WantedEntry> wanted) {
  v1::ShardWriteResponse response;
  v1::WriteResult& result = *response.add_results();
  for (const WantedEntry& one : wanted) {
    v1::GlobalValue& value = *result.add_taken();
    value.set_entries(one.index->entries().value());
    value.set_values(one.values);
    value.set_shard_key(one.entry.shard_key);
    value.set_id(one.entry.id);
  }
  return response;
}

}  // namespace

bool NeedsLateEntries(Transaction* transaction) {
  return transaction->IsOpen() && FindLateIndexes(transaction).collection != nullptr;
}

Task<> AddLateEntries(std::shared_ptr<Transaction> transaction, MonotonicTime deadline) {
  const StatementEnvironment& environment = transaction->environment();
  const frames::Call without_changes(deadline, std::nullopt, environment.calls->clock);
  without_changes.Attach(std::make_shared<InTransaction>(transaction, 0));
  const frames::Call inside(deadline, std::nullopt, environment.calls->clock);
  inside.Attach(transaction->ForCall());
  while (true) {
    const LateIndexes late = FindLateIndexes(transaction.get());
    if (late.collection == nullptr) co_return absl::OkStatus();
    const auto values_of = [&late](const WriteSet& changes) { return ValuesOfChanges(changes, late); };
    TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<WantedEntry> all, transaction->WithChanges(values_of));
    const StatementContext snapshot{&environment, late.collection, deadline, &without_changes};
    const CallScope scope{late.collection->id, deadline, &inside};
    for (size_t first = 0; first < all.size(); first += kLateValuesAtOnce) {
      // The build writes the entries of the others, and the transaction would conflict with it.
      const auto some = std::span(all).subspan(first, std::min(kLateValuesAtOnce, all.size() - first));
      TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<WantedEntry> taken, co_await NewValues(snapshot, some));
      v1::ShardWriteResponse response = AsTaken(taken);
      TERRANE_CO_RETURN_IF_ERROR(co_await TakeValuesOf(scope, &response));
      if (!transaction->IsOpen()) co_return absl::OkStatus();
    }
    transaction->WithChanges(
        [&late](WriteSet& changes) { changes.NoteLateEntries(late.collection->id, late.revision); });
  }
}

}  // namespace terrane::proxy
