// The collections that have lost their names so recently that a write to them may still be retried
// (docs/internals/retries.md). Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string_view>

#include "metadata/state/chunk_table.h"
#include "terrane/v1/metadata.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class FormerCollections {
 public:
  // `collection` still has the name that it loses. Adds the news for proxies to `delta`.
  void Note(const v1::Collection& collection, const ChunkTable& chunks, const v1::NameChange& change, uint64_t revision,
            int64_t now_ms, v1::WatchEvent* delta);

  // The records of the sessions in `command` go with its shard.
  void NoteRemoval(const v1::MetadataCommand::RemoveShard& command, uint64_t revision, int64_t now_ms,
                   v1::WatchEvent* delta);

  // Whether the shard may keep retry records of a dropped collection.
  bool HasAnyOn(std::string_view shard, int64_t now_ms) const;
  // For DropCopy.retries_until_ms. 0: nobody will ask for the retry records of this dropped collection.
  int64_t RetriesNeededUntil(uint32_t collection) const;

  // For a MetadataState or a WatchEvent.
  template <typename Message>
  void Save(Message* message) const {
    message->mutable_former_names()->Add(names_.begin(), names_.end());
  }
  void Load(const v1::MetadataState& state);

 private:
  void Add(const v1::FormerName& name);

  std::deque<v1::FormerName> names_;   // oldest first
  std::map<uint32_t, int64_t> ended_;  // follows from names_
};

}  // namespace terrane::metadata
