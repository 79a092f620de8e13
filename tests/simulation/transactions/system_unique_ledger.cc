#include "simulation/transactions/system_unique_ledger.h"

#include <algorithm>

#include "document/builder.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"
#include "proxy/global/values.h"
#include "simulation/system_documents.h"
#include "simulation/system_operation.h"

namespace terrane::simulation {
namespace {

v1::RetryRecord RecordIn(const v1::Change& change) {
  v1::RetryRecord record;
  record.ParseFromString(change.retry());
  return record;
}

std::string TextOfPlace(const UniqueLedger::Place& place) {
  return StrCat(NameOf(place.first), "/", NameOf(place.second));
}

}  // namespace

v1::Index IndexOfValues() {
  v1::Index index;
  index.set_name("v");
  index.set_key(document::Builder().Append("v", 1).Finish());
  index.set_unique(true);
  index.set_sparse(true);
  index.set_format(document::kIndexFormat);
  return index;
}

int64_t NumberIn(std::string_view bson, std::string_view field) {
  return bson.empty() ? 0 : document::FindDirect(bson, field).value_or(document::ValueView()).ToInt64().value_or(0);
}

void UniqueLedger::MetadataApplied(const metadata::State& state) {
  const metadata::State::CollectionEntry* const entry = state.FindCollection(kCollection);
  if (entry == nullptr || state.revision() <= state_.revision()) return;
  state_ = *metadata::State::FromProto(state.ToProto());
  collection_ = entry->record.id();
  index_ = entry->record.indexes().empty() ? v1::Index() : entry->record.indexes(0);
  if (world_.tracing()) world_.Trace(StrCat("unique: ", entry->chunks.size(), " chunks, ", index_.ShortDebugString()));
  CheckValues();
}

void UniqueLedger::Applied(const std::string& shard, const v1::ShardEntry& entry, std::function<bool()> leader_lags) {
  effect_ = {0, std::move(leader_lags)};
  if (entry.has_write()) return Commit({entry.write()});
  if (entry.has_prepare()) {
    const v1::RetryId& attempt = entry.prepare().attempt();
    prepared_[{shard, attempt.session(), attempt.statement()}].emplace(entry.prepare().piece(), entry.prepare());
  }
  if (!entry.has_transaction()) return;
  std::vector<v1::WriteEntry> parts(entry.transaction().parts().begin(), entry.transaction().parts().end());
  for (const v1::WriteEntry& part : entry.transaction().parts()) {
    // The outcome is the last change of its part.
    const v1::PreparedParts others = RecordIn(*part.changes().rbegin()).prepared();
    for (const std::string& other : others.shards()) {
      auto& pieces = prepared_[{other, others.attempt().session(), others.attempt().statement()}];
      for (const auto& [number, piece] : std::exchange(pieces, {}))
        parts.insert(parts.end(), piece.parts().begin(), piece.parts().end());
    }
  }
  Commit(parts);
}

void UniqueLedger::Commit(const std::vector<v1::WriteEntry>& parts) {
  for (const v1::WriteEntry& part : parts) {
    for (const v1::Change& change : part.changes()) {
      const Place place(change.shard_key(), change.id());
      if (change.deleted() && documents_.contains(place)) {
        change.retry().empty() ? NoteDeletion(parts, place) : NoteEffect(RecordIn(change).id().statement(), place);
        Store(place, "");
      } else if (!change.document().empty() && part.collection_id() == collection_) {
        NoteEffect(NumberIn(change.document(), "w"), place);
        Store(place, change.document());
      } else if (!change.document().empty()) {
        StoreEntry(part.collection_id(), change.document());
      }
    }
  }
  for (auto& [number, value] : values_) {
    if (value.owners.empty() && value.freed == world_.now()) value.vacant = world_.now();
  }
  CheckValues();
}

// In a commit, another change has the retry record that says who has deleted a document. A new shard key leaves none.
void UniqueLedger::NoteDeletion(const std::vector<v1::WriteEntry>& parts, const Place& place) {
  for (const v1::WriteEntry& part : parts) {
    for (const v1::Change& change : part.changes()) {
      const v1::RetryRecord record = RecordIn(change);
      if (Place(change.shard_key(), change.id()) != place || record.deleted() == 0 || record.left_behind()) continue;
      return NoteEffect(record.id().statement(), place);
    }
  }
  ++key_changes_[place.second];
}

void UniqueLedger::NoteEffect(int64_t number, const Place& place) {
  if (world_.tracing()) world_.Trace(StrCat("unique: write ", number, " changes ", TextOfPlace(place)));
  Request& request = requests_[number];
  effect_.write = number;
  if (!request.effects.emplace(place, world_.now()).second || (!request.intent.multi && request.effects.size() > 1))
    world_.Fail(StrCat("write ", number, " takes effect a second time, on ", TextOfPlace(place)));
}

void UniqueLedger::Store(const Place& place, const std::string& bson) {
  const std::string old = std::exchange(documents_[place], bson);
  if (bson.empty()) documents_.erase(place);
  last_change_ = world_.now();
  if (!old.empty() && !bson.empty() && NumberIn(bson, "n") != NumberIn(old, "n") + 1)
    world_.Fail(StrCat("write ", NumberIn(bson, "w"), " has not seen the last version of ", TextOfPlace(place)));
  upserted_.erase(NumberIn(old, "g"));
  if (const int64_t group = NumberIn(bson, "g"); group != 0 && !upserted_.insert(group).second)
    world_.Fail(StrCat("write ", NumberIn(bson, "w"), " inserts a second document for equal upserts"));
  const int64_t before = NumberIn(old, "v");
  const int64_t after = NumberIn(bson, "v");
  if (before == after) return;
  if (world_.tracing())
    world_.Trace(StrCat("unique: ", TextOfPlace(place), " goes from value ", before, " to ", after));
  if (before != 0) {
    values_[before].owners.erase(place);
    values_[before].freed = world_.now();
    values_[before].release = effect_;
  }
  if (after == 0) return;
  values_[after].name = proxy::NameOfValue(document::EncodeKey(document::Value::Int64(after).view()));
  values_[after].owners[place] = NumberIn(bson, "w");
}

void UniqueLedger::StoreEntry(uint32_t entries, const std::string& bson) {
  const absl::StatusOr<routing::GlobalEntry> entry = routing::GlobalEntry::Parse(bson);
  if (!entry.ok()) return world_.Fail(entry.status().ToString());
  routing::GlobalEntry& known = entries_[entries][entry->name];
  if (!known.name.empty() && !known.Names(*entry)) world_.Probe("entry taken over");
  if (entry->is_leftover) world_.Probe("entry swept");
  known = *entry;
}

void UniqueLedger::CheckValues() {
  const auto& entries = entries_[index_.global().entries()];
  const bool has_entries = index_.global().stage() == v1::GlobalIndex::READY;
  for (const auto& [number, value] : values_) {
    if (value.owners.empty()) continue;
    const Place& owner = value.owners.begin()->first;
    had_duplicates_ = had_duplicates_ || value.owners.size() > 1;
    if (value.owners.size() > 1 && (has_entries || IsEnforced()))
      return world_.Fail(StrCat("value ", number, " has two owners: ", TextOfPlace(owner), " and ",
                                TextOfPlace(value.owners.rbegin()->first)));
    if (!has_entries) continue;
    const auto entry = entries.find(value.name);
    if (entry == entries.end() || Place(entry->second.shard_key, entry->second.id) != owner)
      return world_.Fail(StrCat("no entry names ", TextOfPlace(owner), ", which has value ", number));
    if (entry->second.is_leftover)
      return world_.Fail(StrCat("the entry of value ", number, " will expire, though ", TextOfPlace(owner), " has it"));
  }
}

void UniqueLedger::Begin(int64_t number, const Intent& intent) {
  Request& request = requests_[number];
  request.intent = intent;
  request.began = world_.now();
  const Effect& release = values_[intent.taken].release;
  request.overlaps_release = release.leader_lags && release.leader_lags() && requests_[release.write].acknowledged == 0;
  for (const auto& [owner, taker] : values_[intent.sought].owners) {
    if (requests_[taker].acknowledged > 0 && !requests_[taker].intent.multi) request.known_taker = taker;
  }
}

void UniqueLedger::Changed(int64_t number, Time sent, int64_t documents) {
  Request& request = requests_[number];
  request.acknowledged = std::max(request.acknowledged, documents);
  if (documents > 0) return world_.Probe("write with unique values acknowledged");
  Refused(number, sent);
  FoundNothing(number);
}

void UniqueLedger::RefusedAsDuplicate(int64_t number, Time sent) {
  world_.Probe("duplicate value refused");
  Refused(number, sent);
  const Request& request = requests_[number];
  const UniqueValue& value = values_[request.intent.taken];
  if (request.intent.taken != 0 && value.owners.empty() && value.freed < request.began && !request.overlaps_release)
    world_.Fail(StrCat("write ", number, " is refused, though value ", request.intent.taken, " is free"));
}

void UniqueLedger::Refused(int64_t number, Time sent) {
  const Request& request = requests_[number];
  if (!request.intent.multi && !request.effects.empty() && request.effects.begin()->second < sent)
    world_.Fail(StrCat("write ", number, " has taken effect, but its repetition denies that"));
}

void UniqueLedger::FoundNothing(int64_t number) {
  const Request& request = requests_[number];
  for (const auto& [owner, taker] : values_[request.intent.sought].owners) {
    if (taker == request.known_taker)
      world_.Fail(
          StrCat("request ", number, " misses ", TextOfPlace(owner), ", which has value ", request.intent.sought));
  }
}

void UniqueLedger::ReadNothing(int64_t number, Time sent) {
  FoundNothing(number);
  const Request& request = requests_[number];
  if (request.known_taker != 0 && values_[request.intent.sought].vacant < request.began && world_.now() - sent < 950ms)
    world_.Fail(StrCat("request ", number, " misses value ", request.intent.sought, ", which has only changed hands"));
}

void UniqueLedger::CheckAtEnd(const std::vector<std::string>& scanned) {
  std::multiset<std::string> expected;
  for (const auto& [place, bson] : documents_) expected.insert(bson);
  if (expected != std::multiset(scanned.begin(), scanned.end())) world_.Fail("the last scan differs from the logs");
  for (const auto& [number, request] : requests_) {
    // A repeated change of all matches counts its retry record under each shard key that the document has had since.
    int64_t most = 0;
    for (const auto& [place, time] : request.effects)
      most += 1 + (request.intent.multi ? key_changes_[place.second] : 0);
    if (request.acknowledged > most)
      world_.Fail(StrCat("write ", number, " is acknowledged for ", request.acknowledged,
                         " documents, but has changed ", request.effects.size()));
  }
  const auto is_kept = [](const auto& entry) { return !entry.second.is_leftover; };
  const auto is_owned = [](const auto& value) { return !value.second.owners.empty(); };
  if (std::ranges::count_if(entries_[index_.global().entries()], is_kept) != std::ranges::count_if(values_, is_owned))
    world_.Fail("the last sweep has kept the entry of a free value");
  world_.Probe("unique values checked at the end");
}

}  // namespace terrane::simulation
