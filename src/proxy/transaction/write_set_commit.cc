// Divides the changes of a transaction among shards and log entries.
#include <iterator>
#include <utility>

#include "proxy/transaction/write_set.h"

namespace terrane::proxy {

// It takes one step for each chunk, because the renewal of locks calls it several times a second.
std::optional<WriteSet::Placement> WriteSet::PlacementIn(const routing::ChunkMap& map) const {
  Placement placement;
  for (auto next = documents_.begin(); next != documents_.end();) {
    const auto& [collection, shard_key, id] = next->first;
    const routing::ChunkRoute* const route = map.Find(collection, shard_key);
    if (route == nullptr || map.FindFrozen(collection) != nullptr) return std::nullopt;
    if (placement.empty() || placement.back().shard != route->shard) placement.push_back({route->shard, &*next});
    next = documents_.lower_bound(route->range.max ? KeyView(collection, *route->range.max, "")
                                                   : KeyView(CollectionId(collection.value() + 1), "", ""));
  }
  return placement;
}

std::map<std::string, std::vector<WriteSet::Piece>> WriteSet::Divide(const Placement& placement,
                                                                     std::optional<TransactionSizes::Size> most) const {
  std::map<std::string, Piece> deleted;
  std::map<std::string, Piece> others;
  auto stretch = placement.begin();
  for (const Entry& entry : documents_) {
    if (std::next(stretch) != placement.end() && std::next(stretch)->first == &entry) ++stretch;
    (most && entry.second.versions.back().document.empty() ? deleted : others)[stretch->shard].push_back(&entry);
  }
  // So a unique value is mostly freed before it is taken.
  std::map<std::string, std::vector<Piece>> pieces;
  for (const auto* const kind : {&deleted, &others}) {
    for (const auto& [shard, entries] : *kind) {
      std::vector<Piece>& of_shard = pieces[shard];
      size_t bytes = 0;
      for (const Entry* const entry : entries) {
        const auto& [key, document] = *entry;
        const size_t more = std::get<1>(key).size() + std::get<2>(key).size() +
                            document.versions.back().document.size() + document.bytes_of_writes;
        if (entry == entries.front() ||
            (most && (of_shard.back().size() >= most->documents || bytes + more > most->bytes))) {
          of_shard.emplace_back();
          bytes = 0;
        }
        of_shard.back().push_back(entry);
        bytes += more;
      }
    }
  }
  return pieces;
}

void WriteSet::AddTo(const routing::ChunkMap& map, const Piece& piece,
                     google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) const {
  parts->Clear();
  const routing::ChunkRoute* last = nullptr;
  for (const Entry* const entry : piece) {
    const CollectionId collection = std::get<0>(entry->first);
    const routing::ChunkRoute* const route = map.Find(collection, std::get<1>(entry->first));
    if (std::exchange(last, route) != route) {
      v1::WriteEntry& part = *parts->Add();
      part.set_collection_id(collection.value());
      part.set_copy_id(route->copy.value());
      part.set_token(route->token.value());
      if (const auto validated = validated_.find(collection); validated != validated_.end())
        part.set_validated_revision(validated->second);
      if (const auto revision = with_entries_.find(collection); revision != with_entries_.end())
        part.set_entries_revision(revision->second);
      // The entries of global indexes have no name that could change.
      if (const auto name = names_.find(collection); name != names_.end()) part.set_name_revision(name->second);
      if (collection == writer_.first) part.set_writer(writer_.second);
      part.set_longest_delay(longest_delay_);
      if (first_open_) *part.mutable_first_open() = *first_open_;
      if (author_ && batch_ == 0) *part.mutable_author() = *author_;
    }
    AddToCommit(*entry, &*parts->rbegin());
  }
}

v1::ChangeNote::Kind WriteSet::HalfOfMove(const Key& key) const {
  const auto& [collection, shard_key, id] = key;
  const auto to = last_keys_.find(key);
  const auto from = first_keys_.find(key);
  if (to == last_keys_.end() && from == first_keys_.end()) return v1::ChangeNote::NOTHING;
  const bool has_left = to != last_keys_.end();
  const auto first = documents_.find(KeyView(collection, has_left ? shard_key : from->second, id));
  const auto last = documents_.find(KeyView(collection, has_left ? to->second : shard_key, id));
  if (first == documents_.end() || last == documents_.end() || last->second.versions.back().document.empty() ||
      !first->second.versions.back().document.empty())
    return v1::ChangeNote::NOTHING;
  const std::vector<v1::WriteStep>& before = first->second.writes;
  if (!before.empty() && before[0].kind() == v1::ChangeNote::INSERT) return v1::ChangeNote::NOTHING;
  if (has_left) return v1::ChangeNote::DELETE;
  const bool is_one_write =
      before.size() == 1 && last->second.writes.size() == 1 && last->second.writes[0].place() == before[0].place() + 1;
  return is_one_write ? v1::ChangeNote::UPDATE : v1::ChangeNote::REPLACE;
}

void WriteSet::AddToCommit(const Entry& entry, v1::WriteEntry* part) const {
  const auto& [key, document] = entry;
  const Version& version = document.versions.back();
  v1::Change& last = *part->add_changes();
  Describe(key, version, &last);
  last.set_replaced(replaced_);
  if (const auto moved = last_keys_.find(key); moved != last_keys_.end()) last.set_moved_to(moved->second);
  last.set_half_of_move(HalfOfMove(key));
  last.set_added(document.is_unseen);
  last.set_new_id(document.has_new_id && !last.deleted());
  if (batch_ == 0) {
    last.mutable_steps()->Add(document.writes.begin(), document.writes.end());
  } else {
    last.set_batch(batch_);
    last.set_place(static_cast<uint32_t>(version.step));
    last.set_delay(version.delay);
    last.set_retry(version.retry);
    last.set_named(version.is_named);
    if (!document.writes.empty()) {
      last.set_paths(document.writes.back().paths());
      last.set_replaced(document.writes.back().kind() == v1::ChangeNote::REPLACE);
    }
  }
  const auto retries = retries_.find(key);
  if (retries == retries_.end()) return;
  for (const std::string& record : retries->second) {
    v1::Change& change = *part->add_changes();
    change.set_shard_key(std::get<1>(key));
    change.set_id(std::get<2>(key));
    change.set_retry(record);
    change.set_added(first_retries_.contains(record));
    if (change.added() && tickets_) *part->mutable_tickets() = *tickets_;
  }
}

void WriteSet::AddLocksTo(const routing::ChunkMap& map, std::string_view shard,
                          google::protobuf::RepeatedPtrField<v1::CopyLocks>* locks) const {
  for (const auto& [key, document] : documents_) {
    const routing::ChunkRoute* const route = map.Find(std::get<0>(key), std::get<1>(key));
    if (route == nullptr || route->shard != shard) continue;
    if (locks->empty() || locks->rbegin()->copy_id() != route->copy.value())
      locks->Add()->set_copy_id(route->copy.value());
    const std::vector<uint64_t>& names = document.versions.back().locks;
    locks->rbegin()->mutable_names()->Add(names.begin(), names.end());
  }
}

}  // namespace terrane::proxy
