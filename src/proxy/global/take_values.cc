#include "proxy/global/take_values.h"

#include <climits>
#include <set>

#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "net/rpc/duplicate_values.h"
#include "net/rpc/part_status.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/replaced.h"
#include "proxy/transaction/transaction.h"

namespace terrane::proxy {
namespace {

struct FirstDuplicate {
  std::pair<int, int> place{INT_MAX, 0};  // of its result, and among the values of that
  absl::Status error;
};

// For a value that no other document has now, but the snapshot still shows with one.
absl::Status RefuseFreed(v1::FreedValues freed, const WantedEntry& wanted) {
  const OpenGlobalIndex& index = *wanted.index;
  if (freed == v1::FREED_IS_DUPLICATE) return rpc::DuplicateValues(index.definition, index.key, wanted.values);
  return rpc::WriteConflict(
      StrCat("another write has freed the same value in the unique index ", index.definition.name()));
}

// The first value that the transaction must not take, and why.
struct Refusal {
  size_t number = 0;
  absl::Status why;  // OK: there is none
};

// Each entry names the only document that can have its value.
Task<absl::StatusOr<Refusal>> RefusalByEntries(const StatementContext& inside, v1::FreedValues freed,
                                               std::span<const WantedEntry> wanted, std::span<const TakenEntry> taken) {
  const OpenGlobalIndex& index = *wanted[0].index;
  std::vector<routing::GlobalEntry> former;
  std::vector<size_t> numbers;
  size_t end = 0;
  for (; end < taken.size() && taken[end].other_id.empty(); ++end) {
    const std::optional<routing::GlobalEntry>& before = taken[end].before;
    if (freed == v1::FREED_IS_FREE || !before || before->is_leftover || before->Names(wanted[end].entry)) continue;
    former.push_back(*before);
    numbers.push_back(end);
  }
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<std::string> keys,
                              co_await FindHolders(inside, index, former, Held::kInSnapshot));
  for (size_t i = 0; i < former.size(); ++i) {
    const WantedEntry& one = wanted[numbers[i]];
    if (!keys[i].empty() && (former[i].id != one.entry.id || keys[i] != one.entry.shard_key))
      co_return Refusal{numbers[i], RefuseFreed(freed, one)};
  }
  if (end == taken.size()) co_return Refusal();
  co_return Refusal{end, rpc::DuplicateValues(index.definition, index.key, wanted[end].values)};
}

// An index with `prepare_unique` may have duplicates from before. An entry then only shows that its value may have holders.
Task<absl::StatusOr<Refusal>> RefusalBySearch(const StatementContext& inside, v1::FreedValues freed,
                                              std::span<const WantedEntry> wanted, std::span<const TakenEntry> taken) {
  const OpenGlobalIndex& index = *wanted[0].index;
  for (size_t i = 0; i < taken.size(); ++i) {
    if (!taken[i].before && !LacksLostEntries(index)) continue;
    TERRANE_CO_ASSIGN_OR_RETURN(const bool has_other, co_await HasOtherHolder(inside, wanted[i], Held::kNow));
    if (has_other) {
      TERRANE_CO_ASSIGN_OR_RETURN(const bool is_old_duplicate, co_await BringsValueAlong(inside, wanted[i]));
      if (is_old_duplicate) continue;
    }
    if (has_other || !taken[i].other_id.empty())
      co_return Refusal{i, rpc::DuplicateValues(index.definition, index.key, wanted[i].values)};
    if (freed == v1::FREED_IS_FREE) continue;
    TERRANE_CO_ASSIGN_OR_RETURN(const bool had_other, co_await HasOtherHolder(inside, wanted[i], Held::kInSnapshot));
    if (had_other) co_return Refusal{i, RefuseFreed(freed, wanted[i])};
  }
  co_return Refusal();
}

Task<> TakeValuesOfIndex(StatementContext inside, CollectionId collection, uint32_t entries,
                         const v1::ShardWriteResponse& response, FirstDuplicate* first) {
  TERRANE_CO_ASSIGN_OR_RETURN(const auto index, co_await OpenGlobal(&inside, collection, CollectionId(entries)));
  if (inside.collection == nullptr) co_return CollectionReplaced();
  if (index == nullptr) co_return absl::OkStatus();
  std::vector<WantedEntry> wanted;
  std::vector<std::pair<int, int>> places;
  const int64_t now_ms = inside.NowMs();
  for (int i = 0; i < response.results_size(); ++i) {
    for (int j = 0; j < response.results(i).taken_size(); ++j) {
      const v1::GlobalValue& value = response.results(i).taken(j);
      if (value.entries() != entries) continue;
      wanted.push_back(
          {index, value.values(), {NameOfValue(value.values()), collection, value.shard_key(), value.id(), now_ms}});
      places.emplace_back(i, j);
    }
  }
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<TakenEntry> taken, co_await TakeEntries(inside, wanted));
  const bool searches = (index->definition.prepare_unique() || LacksLostEntries(*index)) &&
                        inside.environment->calls->table->Get()->feature_level() >= kVersion03Level;
  const auto refuse = searches ? RefusalBySearch : RefusalByEntries;
  const v1::FreedValues freed = InTransaction::Of(*inside.caller)->transaction->freed_values();
  TERRANE_CO_ASSIGN_OR_RETURN(const Refusal refusal, co_await refuse(inside, freed, wanted, taken));
  if (!absl::IsAlreadyExists(refusal.why)) co_return refusal.why;
  if (places[refusal.number] < first->place) *first = {places[refusal.number], refusal.why};
  co_return absl::OkStatus();
}

}  // namespace

bool LacksLostEntries(const OpenGlobalIndex& index) {
  const v1::GlobalIndex& global = index.definition.global();
  return global.losses() > 0 && global.stage() != v1::GlobalIndex::READY;
}

bool AddAbsentEntries(std::span<const WantedEntry> wanted, Transaction* transaction) {
  return transaction->WithChanges([wanted](WriteSet& changes) {
    return std::ranges::all_of(wanted, [&changes](const WantedEntry& one) {
      return changes.AddUnseen(
          {one.index->entries(), routing::KeyOfEntry(one.entry.name), routing::IdOfEntry(one.entry.name)},
          one.entry.ToBson());
    });
  });
}

Task<absl::StatusOr<std::vector<TakenEntry>>> TakeEntries(const StatementContext& inside,
                                                          std::span<const WantedEntry> wanted) {
  std::vector<TakenEntry> taken(wanted.size());
  if (wanted.empty()) co_return taken;
  const OpenGlobalIndex& index = *wanted[0].index;
  std::vector<v1::WriteStatement> statements;
  for (const WantedEntry& one : wanted) {
    v1::WriteStatement& statement = statements.emplace_back(StatementFor(one.entry));
    statement.set_filter(document::Builder().Append("_id", document::Value::Binary(one.entry.name)).Finish());
    statement.set_update(one.entry.Taking());
    statement.set_upsert(true);
    statement.mutable_returned()->set_after(false);
  }
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::RetryRecord> answers,
                              co_await WriteEntries(inside, index.entries(), statements));
  std::vector<routing::GlobalEntry> others;
  std::vector<size_t> numbers;
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (!answers[i].answer().found()) continue;
    TERRANE_CO_ASSIGN_OR_RETURN(routing::GlobalEntry old, routing::GlobalEntry::Parse(answers[i].answer().document()));
    taken[i].before = old;
    taken[i].was_right = old.Names(wanted[i].entry) && !old.is_leftover;
    if (old.Names(wanted[i].entry)) continue;
    others.push_back(std::move(old));
    numbers.push_back(i);
  }
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<std::string> keys, co_await FindHolders(inside, index, others));
  for (size_t i = 0; i < others.size(); ++i) {
    const routing::GlobalEntry& own = wanted[numbers[i]].entry;
    const bool has_same_id = others[i].id == own.id;
    taken[numbers[i]].was_right = has_same_id && others[i].collection != own.collection;
    if (!keys[i].empty() && !(has_same_id && keys[i] == own.shard_key)) taken[numbers[i]].other_id = others[i].id;
  }
  co_return taken;
}

Task<> TakeValuesOf(const CallScope& scope, v1::ShardWriteResponse* response) {
  const std::shared_ptr<InTransaction> statement = scope.caller != nullptr ? InTransaction::Of(*scope.caller) : nullptr;
  if (statement == nullptr) co_return Internal("a shard has taken unique values outside of a transaction");
  Transaction& transaction = *statement->transaction;
  const StatementContext inside{&transaction.environment(), nullptr, scope.deadline, scope.caller};
  std::set<uint32_t> indexes;
  for (const v1::WriteResult& result : response->results()) {
    for (const v1::GlobalValue& value : result.taken()) indexes.insert(value.entries());
  }
  FirstDuplicate first;
  for (const uint32_t entries : indexes) {
    absl::Status status = co_await TakeValuesOfIndex(inside, scope.collection, entries, *response, &first);
    if (status.ok()) continue;
    if (absl::IsNotFound(status) || IsCollectionReplaced(status))
      status = rpc::SnapshotUnavailable("a collection was dropped or resharded after the transaction began");
    transaction.Fail(status);
    co_return status;
  }
  if (first.error.ok()) co_return absl::OkStatus();
  transaction.Fail(first.error);
  for (int i = first.place.first; i < response->results_size(); ++i) response->mutable_results(i)->Clear();
  response->mutable_results(first.place.first)->set_done(true);
  rpc::SetStatusOfPart(first.error, response->mutable_results(first.place.first));
  co_return absl::OkStatus();
}

}  // namespace terrane::proxy
