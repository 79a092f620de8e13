#include "metadata/state/former_collections.h"

#include <algorithm>
#include <set>
#include <string>

#include "common/limits/retry_limits.h"

namespace terrane::metadata {

void FormerCollections::Note(const v1::Collection& collection, const ChunkTable& chunks, const v1::NameChange& change,
                             uint64_t revision, int64_t now_ms, v1::WatchEvent* delta) {
  for (; !names_.empty() && names_.front().until_ms() < now_ms; names_.pop_front()) {
    if (names_.front().ending() != v1::FormerName::RENAMED) ended_.erase(names_.front().collection_id());
  }
  const bool is_renamed = !change.renamed_to().empty();
  // Otherwise a collection without documents and retry records has given way to one with another shard key.
  const bool may_have_records = is_renamed || change.dropped() || change.resharded();
  if (!may_have_records || collection.temporary() || collection.options().has_view_on()) return;
  v1::FormerName& name = *delta->add_former_names();
  name.set_name(collection.name());
  name.set_collection_id(collection.id());
  name.set_ending(is_renamed           ? v1::FormerName::RENAMED
                  : change.resharded() ? v1::FormerName::RESHARDED
                                       : v1::FormerName::DROPPED);
  name.set_revision(revision);
  name.set_until_ms(now_ms + kRetryRecordsLast.count());
  name.set_shard_key(collection.shard_key());
  name.set_collation(collection.options().collation());
  if (!is_renamed) {
    std::set<std::string> shards;
    for (const auto& [min, chunk] : chunks) shards.insert(chunk.shard());
    name.mutable_shards()->Add(shards.begin(), shards.end());
  }
  Add(name);
}

void FormerCollections::NoteRemoval(const v1::MetadataCommand::RemoveShard& command, uint64_t revision, int64_t now_ms,
                                    v1::WatchEvent* delta) {
  if (!command.has_lost_records()) return;
  v1::FormerName& removal = *delta->add_former_names();
  removal.set_ending(v1::FormerName::SHARD_REMOVED);
  removal.set_revision(revision);
  removal.set_until_ms(now_ms + kRetryRecordsLast.count());
  removal.add_shards(command.name());
  *removal.mutable_lost() = command.lost_records();
  Add(removal);
}

bool FormerCollections::HasAnyOn(std::string_view shard, int64_t now_ms) const {
  return std::ranges::any_of(names_, [&](const v1::FormerName& name) {
    return name.until_ms() >= now_ms && std::ranges::count(name.shards(), shard) > 0;
  });
}

int64_t FormerCollections::RetriesNeededUntil(uint32_t collection) const {
  const auto found = ended_.find(collection);
  return found == ended_.end() ? 0 : found->second;
}

void FormerCollections::Load(const v1::MetadataState& state) {
  for (const v1::FormerName& name : state.former_names()) Add(name);
}

void FormerCollections::Add(const v1::FormerName& name) {
  names_.push_back(name);
  if (name.ending() == v1::FormerName::DROPPED || name.ending() == v1::FormerName::RESHARDED)
    ended_[name.collection_id()] = name.until_ms();
}

}  // namespace terrane::metadata
