#include "proxy/global/take_values.h"

#include <climits>
#include <set>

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
  for (size_t i = 0; i < taken.size(); ++i) {
    if (!taken[i].other_id.empty() && places[i] < first->place)
      *first = {places[i], rpc::DuplicateValues(index->definition, index->key, wanted[i].values)};
  }
  co_return absl::OkStatus();
}

}  // namespace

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
