#include "proxy/global/entries.h"

#include <algorithm>
#include <numeric>
#include <set>

#include "document/builder.h"
#include "document/key_encoding.h"
#include "net/rpc/part_status.h"
#include "proxy/route/key_order.h"
#include "proxy/transaction/transaction.h"
#include "proxy/write/shard_write.h"

namespace terrane::proxy {
namespace {

// Empty: there is no such document. It waits for a commit that changes it.
Task<absl::StatusOr<std::string>> ReadWhole(const CallEnvironment* calls, CallScope scope, const std::string& shard_key,
                                            const std::string& id, const v1::ReadOptions& read) {
  const auto get = std::make_shared<ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>>(calls, scope, shard_key,
                                                                                          /*write=*/false, kGet);
  get->request.mutable_key()->set_shard_key(shard_key);
  get->request.mutable_key()->set_id(id);
  *get->request.mutable_read() = read;
  const absl::StatusOr<bool> was_sent = co_await get->Await();
  if (!was_sent.ok()) co_return was_sent.status();
  co_return std::move(*get->response.mutable_document());
}

using DocumentKey = std::pair<std::string, std::string>;
using TakeMatch = std::function<absl::Status(std::string_view)>;

CallScope ScopeOfHolders(const StatementContext& context, CollectionId collection, Held held) {
  return {collection, context.NextDeadline(), held == Held::kInSnapshot ? context.caller : nullptr};
}

// As ReadWhole, for all matches. `take` gets each, until it has set `*has_enough`.
Task<> ReadMatches(const StatementContext& context, const OpenCollection& collection, v1::ShardScanRequest request,
                   Held held, const TakeMatch& take, const bool* has_enough = nullptr) {
  TERRANE_CO_ASSIGN_OR_RETURN(const FilterPlan plan, PlanFilter(collection.pattern, request.filter()));
  const auto walk = WalkInKeyOrder({context.environment->calls, ScopeOfHolders(context, collection.id, held),
                                    [&context] { return context.NextDeadline(); }},
                                   PiecesOf(plan), kScan, std::move(request));
  absl::Status status;
  for (bool is_last = false; !is_last && status.ok();) {
    TERRANE_CO_ASSIGN_OR_RETURN(const WalkPage page, co_await walk->Next());
    for (const std::string_view found : page.documents) status.Update(take(found));
    is_last = page.is_last || (has_enough != nullptr && *has_enough);
  }
  walk->Stop();
  co_return status;
}

Task<> ReadByIds(const StatementContext& context, const OpenCollection& collection, const document::ArrayBuilder& ids,
                 Held held, const TakeMatch& take) {
  v1::ShardScanRequest request;
  TERRANE_CO_ASSIGN_OR_RETURN(
      *request.mutable_filter(),
      collection.FilterOf(v1::BSON,
                          document::Builder().Append("_id", document::Builder().Append("$in", ids)).Finish()));
  co_return co_await ReadMatches(context, collection, std::move(request), held, take);
}

absl::StatusOr<DocumentKey> PlaceOfMatch(const OpenCollection& collection, std::string_view stored) {
  DocumentKey place;
  TERRANE_ASSIGN_OR_RETURN(place.first, collection.pattern.EncodeWithNulls(stored));
  TERRANE_ASSIGN_OR_RETURN(place.second, document::EncodeIdFromDocument(stored));
  return place;
}

// As WriteSet::Find.
std::optional<std::string> OwnVersion(const StatementContext& context, const DocumentKey& place) {
  const std::shared_ptr<InTransaction> statement =
      context.caller != nullptr ? InTransaction::Of(*context.caller) : nullptr;
  if (statement == nullptr) return std::nullopt;
  return statement->transaction->WithChanges([&](const WriteSet& changes) {
    return changes.Find({context.collection->id, place.first, place.second});
  });
}

bool HasWantedValue(const WantedEntry& wanted, std::string_view bson) {
  if (bson.empty()) return false;
  const absl::StatusOr<document::IndexKey::Entries> has = wanted.index->key.EntriesOf(bson);
  return has.ok() && std::ranges::binary_search(has->values, wanted.values);
}

// Reads each document once, however many of the entries name it.
class HolderSearch {
 public:
  HolderSearch(const StatementContext& context, const OpenGlobalIndex& index,
               std::span<const routing::GlobalEntry> entries, Held held)
      : context_(context),
        collection_(*context.collection),
        index_(index),
        entries_(entries),
        held_(held),
        keys_(entries.size()) {}

  Task<absl::StatusOr<std::vector<std::string>>> Run() {
    constexpr size_t kReadsAtOnce = 32;
    for (size_t i = 0; i < entries_.size(); ++i) {
      const routing::GlobalEntry& entry = entries_[i];
      (entry.collection == collection_.id ? by_place_[{entry.shard_key, entry.id}] : by_id_[entry.id]).push_back(i);
    }
    absl::Status status;
    for (auto next = by_place_.begin(); next != by_place_.end() && status.ok();) {
      std::vector<Task<>> reads;
      for (; next != by_place_.end() && reads.size() < kReadsAtOnce; ++next)
        reads.push_back(ReadAt(next->first, next->second));
      for (const Task<>& read : reads) {
        const absl::Status of_one = co_await read;
        status.Update(of_one);
      }
    }
    if (status.ok() && !by_id_.empty()) status = co_await ReadResharded();
    if (!status.ok()) co_return status;
    co_return std::move(keys_);
  }

 private:
  using Numbers = std::vector<size_t>;  // of entries

  Task<> ReadAt(const DocumentKey& place, const Numbers& numbers) {
    if (const std::optional<std::string> own = OwnVersion(context_, place)) co_return Look(place, *own, numbers);
    const CallScope scope = ScopeOfHolders(context_, collection_.id, held_);
    TERRANE_CO_ASSIGN_OR_RETURN(const std::string stored,
                                co_await ReadWhole(context_.environment->calls, scope, place.first, place.second,
                                                   v1::ReadOptions::default_instance()));
    co_return Look(place, stored, numbers);
  }

  // The search may miss a document that changes its shard key. But that writes its entries anew.
  Task<> ReadResharded() {
    document::ArrayBuilder ids;
    for (const auto& one : by_id_) {
      std::string_view encoded = one.first;
      TERRANE_CO_ASSIGN_OR_RETURN(const document::Value id, document::DecodeKey(&encoded));
      ids.Add(id);
    }
    const TakeMatch take = [this](std::string_view stored) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(const DocumentKey place, PlaceOfMatch(collection_, stored));
      const std::optional<std::string> own = OwnVersion(context_, place);
      return Look(place, own ? std::string_view(*own) : stored, by_id_[place.second]);
    };
    co_return co_await ReadByIds(context_, collection_, ids, held_, take);
  }

  absl::Status Look(const DocumentKey& place, std::string_view bson, const Numbers& numbers) {
    if (bson.empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const document::IndexKey::Entries has, index_.key.EntriesOf(bson));
    std::set<std::string> names;
    for (const std::string& values : has.values) names.insert(NameOfValue(values));
    for (const size_t i : numbers) {
      // Two documents can have the same `_id`, and one of them may be the one that wants the value.
      if (names.contains(entries_[i].name) && (keys_[i].empty() || !OwnVersion(context_, place)))
        keys_[i] = place.first;
    }
    return absl::OkStatus();
  }

  const StatementContext& context_;
  const OpenCollection& collection_;
  const OpenGlobalIndex& index_;
  const std::span<const routing::GlobalEntry> entries_;
  const Held held_;
  std::vector<std::string> keys_;  // each read writes its own elements
  std::map<DocumentKey, Numbers> by_place_;
  std::map<std::string, Numbers> by_id_;
};

// The snapshot of a transaction that has taken a value over may still have the document that had it before.
bool HasTakenOver(const StatementContext& context, const routing::GlobalEntry& entry, const WriteSet::Key& key) {
  const std::shared_ptr<InTransaction> statement =
      context.caller != nullptr ? InTransaction::Of(*context.caller) : nullptr;
  return statement != nullptr && entry.takes > 1 &&
         statement->transaction->WithChanges([&key](const WriteSet& changes) { return changes.Find(key).has_value(); });
}

}  // namespace

Task<absl::StatusOr<std::shared_ptr<const OpenGlobalIndex>>> OpenGlobal(StatementContext* context,
                                                                        CollectionId collection, CollectionId entries) {
  const StatementEnvironment& environment = *context->environment;
  for (bool is_fresh = false;; is_fresh = true) {
    TERRANE_CO_ASSIGN_OR_RETURN(context->collection, environment.catalog->Known(collection));
    const OpenCollection* const known = context->collection.get();
    std::shared_ptr<const OpenGlobalIndex> index = known != nullptr ? known->GlobalIndexOf(entries) : nullptr;
    if (index == nullptr && known != nullptr && !known->KnowsGlobalIndexes())
      co_return FailedPrecondition(
          "this proxy has other libraries than those that have made a unique index of the collection; start it with "
          "--old-libraries");
    if (index != nullptr || is_fresh) co_return index;
    TERRANE_CO_RETURN_IF_ERROR(
        co_await Callback([&](auto then) { environment.calls->refresher->Refresh(context->NextDeadline(), then); }));
  }
}

bool IsBeforeIndex(const StatementContext& context, const OpenGlobalIndex& index) {
  const std::shared_ptr<InTransaction> statement =
      context.caller != nullptr ? InTransaction::Of(*context.caller) : nullptr;
  const uint64_t time = statement != nullptr ? statement->transaction->time() : 0;
  return time != 0 && WallOfHybrid(time).count() <= index.definition.global().ready_ms();
}

void Lookup::Narrow(FilterPlan* plan) const {
  if (!is_known) return;
  if (entry) return plan->KeepOnly({entry->shard_key, document::PrefixEnd(entry->shard_key)});
  plan->ranges.clear();
  plan->range_filters.clear();
}

std::optional<NamedValue> ValueToLookUp(const StatementContext& context, const FilterPlan& plan,
                                        const v1::SearchOptions& search, const v1::ReadOptions& read) {
  // The followers of two shards are at different times.
  if (context.collection->global_indexes.empty() || plan.ranges.empty() || read.mode() == v1::FOLLOWER)
    return std::nullopt;
  // The document's shard may answer although that of its entry does not.
  if (context.caller != nullptr && context.caller->missing_shards() != nullptr) return std::nullopt;
  const auto map = context.environment->calls->table->Get();
  const routing::ChunkRoute* const first = map->Find(context.collection->id, plan.ranges.front().min);
  if (first != nullptr && first->range.Contains(plan.ranges.back())) return std::nullopt;
  return ValueInFilter(*context.collection, plan, search);
}

Task<absl::StatusOr<Lookup>> LookUp(const StatementContext& context, const NamedValue& value,
                                    const v1::ReadOptions& read, std::shared_ptr<Moment> moment) {
  Lookup lookup;
  if (IsBeforeIndex(context, *value.index)) co_return lookup;
  CallScope scope{value.index->entries(), context.NextDeadline(), context.caller};
  scope.moment = std::move(moment);
  const std::string key = routing::KeyOfEntry(value.name);
  const std::string id = routing::IdOfEntry(value.name);
  const absl::StatusOr<std::string> stored = co_await ReadWhole(context.environment->calls, scope, key, id, read);
  if (absl::IsNotFound(stored.status()) || IsBeforeIndex(context, *value.index)) co_return lookup;
  if (!stored.ok()) co_return stored.status();
  lookup.is_known = true;
  if (stored->empty()) co_return lookup;
  TERRANE_CO_ASSIGN_OR_RETURN(routing::GlobalEntry entry, routing::GlobalEntry::Parse(*stored));
  lookup.is_known =
      entry.collection == context.collection->id && !HasTakenOver(context, entry, {value.index->entries(), key, id});
  lookup.entry = std::move(entry);
  co_return lookup;
}

Task<absl::StatusOr<std::map<std::string, routing::GlobalEntry>>> ReadEntries(const StatementContext& context,
                                                                              const OpenGlobalIndex& index,
                                                                              std::span<const std::string_view> names,
                                                                              Held held) {
  std::map<std::string, routing::GlobalEntry> found;
  if (names.empty()) co_return found;
  OpenCollection entries;
  entries.id = index.entries();
  document::ArrayBuilder ids;
  for (const std::string_view name : names) ids.Add(document::Value::Binary(name));
  const TakeMatch take = [&found](std::string_view stored) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const routing::GlobalEntry entry, routing::GlobalEntry::Parse(stored));
    found.emplace(entry.name, entry);
    return absl::OkStatus();
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadByIds(context, entries, ids, held, take));
  co_return found;
}

Task<absl::StatusOr<std::vector<std::string>>> FindHolders(const StatementContext& context,
                                                           const OpenGlobalIndex& index,
                                                           std::span<const routing::GlobalEntry> entries, Held held) {
  HolderSearch search(context, index, entries, held);
  co_return co_await search.Run();
}

Task<absl::StatusOr<bool>> HasOtherHolder(const StatementContext& context, const WantedEntry& wanted, Held held) {
  v1::ShardScanRequest request;
  request.set_page_bytes(int64_t{16} << 10);  // the first match mostly decides
  request.mutable_search()->set_of_driver(true);
  request.mutable_search()->set_hint_name(wanted.index->definition.name());
  request.mutable_search()->set_entry(wanted.values);
  bool found = false;
  const TakeMatch take = [&](std::string_view stored) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const DocumentKey place, PlaceOfMatch(*context.collection, stored));
    const std::optional<std::string> own = OwnVersion(context, place);
    // In the snapshot, a later statement of the same request may have written it.
    if (place == DocumentKey(wanted.entry.shard_key, wanted.entry.id) || (own && held == Held::kInSnapshot))
      return absl::OkStatus();
    found = found || HasWantedValue(wanted, own ? std::string_view(*own) : stored);
    return absl::OkStatus();
  };
  TERRANE_CO_RETURN_IF_ERROR(
      co_await ReadMatches(context, *context.collection, std::move(request), held, take, &found));
  co_return found;
}

Task<absl::StatusOr<bool>> BringsValueAlong(const StatementContext& context, const WantedEntry& wanted) {
  std::string_view encoded = wanted.entry.id;
  TERRANE_CO_ASSIGN_OR_RETURN(const document::Value id, document::DecodeKey(&encoded));
  document::ArrayBuilder ids;
  ids.Add(id);
  bool found = false;
  const TakeMatch take = [&](std::string_view stored) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const DocumentKey place, PlaceOfMatch(*context.collection, stored));
    const std::optional<std::string> own = OwnVersion(context, place);
    found = found || (own && own->empty() && HasWantedValue(wanted, stored));
    return absl::OkStatus();
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadByIds(context, *context.collection, ids, Held::kNow, take));
  co_return found;
}

Task<absl::StatusOr<std::vector<WantedEntry>>> NewValues(const StatementContext& context,
                                                         std::span<const WantedEntry> wanted) {
  std::map<DocumentKey, std::vector<WantedEntry>> by_place;
  for (const WantedEntry& one : wanted) by_place[{one.entry.shard_key, one.entry.id}].push_back(one);
  document::ArrayBuilder ids;
  for (const auto& one : by_place) {
    std::string_view encoded = one.first.second;
    TERRANE_CO_ASSIGN_OR_RETURN(const document::Value id, document::DecodeKey(&encoded));
    ids.Add(id);
  }
  const TakeMatch take = [&](std::string_view stored) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const DocumentKey place, PlaceOfMatch(*context.collection, stored));
    std::erase_if(by_place[place], [stored](const WantedEntry& one) { return HasWantedValue(one, stored); });
    return absl::OkStatus();
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadByIds(context, *context.collection, ids, Held::kInSnapshot, take));
  std::vector<WantedEntry> taken;
  for (auto& one : by_place) std::ranges::move(one.second, std::back_inserter(taken));
  co_return taken;
}

v1::WriteStatement StatementFor(const routing::GlobalEntry& entry) {
  v1::WriteStatement statement;
  statement.set_shard_key(routing::KeyOfEntry(entry.name));
  statement.set_id(routing::IdOfEntry(entry.name));
  return statement;
}

Task<absl::StatusOr<std::vector<v1::RetryRecord>>> WriteEntries(const StatementContext& context, CollectionId entries,
                                                                std::span<const v1::WriteStatement> statements) {
  constexpr int kMostEntriesOfRequest = 1000;
  std::vector<size_t> order(statements.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [statements](size_t i) { return std::string_view(statements[i].shard_key()); });
  std::vector<v1::RetryRecord> counts(statements.size());
  for (size_t done = 0; done < order.size();) {
    const auto map = context.environment->calls->table->Get();
    const routing::ChunkRoute* const chunk = map->Find(entries, statements[order[done]].shard_key());
    ShardWrite write(context.environment->calls, {entries, context.NextDeadline(), context.caller});
    write.request.set_ordered(true);
    for (const size_t i : std::span(order).subspan(done)) {
      const bool fits = chunk != nullptr && chunk->range.Contains(statements[i].shard_key());
      if (write.request.statements_size() >= (fits ? kMostEntriesOfRequest : 1)) break;
      *write.request.add_statements() = statements[i];
    }
    TERRANE_CO_ASSIGN_OR_RETURN(const bool was_sent, co_await write.Send());
    for (v1::WriteResult& result : *write.response.mutable_results()) {
      if (!was_sent || !result.done()) break;
      TERRANE_CO_RETURN_IF_ERROR(rpc::StatusOfPart(result));
      counts[order[done++]].Swap(result.mutable_counts());
    }
  }
  co_return counts;
}

}  // namespace terrane::proxy
