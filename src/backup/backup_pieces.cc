#include "backup/backup_pieces.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/key_range.h"

namespace terrane::tools {
namespace {

using ChunkStart = std::pair<uint32_t, std::string>;  // collection and first key

ChunkStart StartOfChunk(const v1::Chunk& chunk) {
  return {chunk.collection_id(), chunk.range().min()};
}

KeyRange KeysOfChunk(const v1::Chunk& chunk) {
  return {chunk.range().min(), chunk.range().unbounded() ? std::nullopt : std::optional(chunk.range().max())};
}

// Ranges that do not overlap, each with the number of its piece.
class CopiedRanges {
 public:
  struct Range {
    KeyRange keys;
    size_t piece = 0;
  };

  void Add(const v1::BackupManifest& piece, size_t number) {
    for (const v1::Chunk& chunk : piece.catalog().chunks()) ranges_[StartOfChunk(chunk)] = {KeysOfChunk(chunk), number};
  }
  void Remove(const v1::BackupManifest& piece) {
    for (const v1::Chunk& chunk : piece.catalog().chunks()) ranges_.erase(StartOfChunk(chunk));
  }
  // In the order of their keys.
  std::vector<Range> Overlapping(const v1::Chunk& chunk) const {
    const KeyRange keys = KeysOfChunk(chunk);
    const auto overlaps = [&](auto entry) {
      return entry->first.first == chunk.collection_id() && entry->second.keys.Overlaps(keys);
    };
    auto entry = ranges_.lower_bound(StartOfChunk(chunk));
    if (entry != ranges_.begin() && overlaps(std::prev(entry))) --entry;
    std::vector<Range> found;
    for (; entry != ranges_.end() && overlaps(entry); ++entry) found.push_back(entry->second);
    return found;
  }

 private:
  std::map<ChunkStart, Range> ranges_;
};

bool CoverChunk(const std::vector<CopiedRanges::Range>& ranges, const v1::Chunk& chunk) {
  if (ranges.empty()) return false;
  for (size_t i = 1; i < ranges.size(); ++i) {
    if (ranges[i - 1].keys.max != ranges[i].keys.min) return false;
  }
  return KeyRange{ranges.front().keys.min, ranges.back().keys.max}.Contains(KeysOfChunk(chunk));
}

}  // namespace

std::vector<v1::Chunk> ChunksToRead(const v1::Catalog& catalog, std::vector<v1::BackupManifest>* pieces) {
  std::set<uint32_t> collections;
  for (const v1::Collection& collection : catalog.collections()) collections.insert(collection.id());
  CopiedRanges copied;
  std::set<size_t> kept;
  for (size_t number = pieces->size(); number-- > 0;) {
    const auto& chunks = (*pieces)[number].catalog().chunks();
    const bool fits = std::all_of(chunks.begin(), chunks.end(), [&](const v1::Chunk& chunk) {
      return collections.contains(chunk.collection_id()) && copied.Overlapping(chunk).empty();
    });
    if (!fits) continue;
    copied.Add((*pieces)[number], number);
    kept.insert(number);
  }
  std::vector<v1::Chunk> missing;
  // A removed piece may uncover a chunk that was looked at before.
  for (bool removed = true; std::exchange(removed, false);) {
    missing.clear();
    for (const v1::Chunk& chunk : catalog.chunks()) {
      const std::vector<CopiedRanges::Range> ranges = copied.Overlapping(chunk);
      if (CoverChunk(ranges, chunk)) continue;
      missing.push_back(chunk);
      for (const CopiedRanges::Range& range : ranges) {
        if (kept.erase(range.piece) > 0) copied.Remove((*pieces)[range.piece]);
        removed = true;
      }
    }
  }
  std::vector<v1::BackupManifest> rest;
  rest.reserve(kept.size());
  for (const size_t number : kept) rest.push_back(std::move((*pieces)[number]));
  *pieces = std::move(rest);
  return missing;
}

v1::BackupManifest JoinPieces(v1::Catalog catalog, const std::vector<v1::BackupManifest>& pieces) {
  v1::BackupManifest manifest;
  std::map<ChunkStart, std::pair<const v1::BackupManifest*, int>> sorted;
  for (const v1::BackupManifest& piece : pieces) {
    manifest.mutable_files()->MergeFrom(piece.files());
    for (int i = 0; i < piece.digests_size(); ++i) sorted[StartOfChunk(piece.catalog().chunks(i))] = {&piece, i};
  }
  catalog.clear_chunks();
  std::set<std::string> shards(catalog.shards().begin(), catalog.shards().end());
  for (const auto& [start, entry] : sorted) {
    const auto [piece, i] = entry;
    const v1::Chunk& chunk = *catalog.add_chunks() = piece->catalog().chunks(i);
    *manifest.add_digests() = piece->digests(i);
    if (i < piece->times_size()) manifest.add_times(piece->times(i));
    if (i == 0) manifest.mutable_shard_files()->MergeFrom(piece->shard_files());
    // The shard may have been removed since.
    if (shards.insert(chunk.shard()).second) catalog.add_shards(chunk.shard());
  }
  *manifest.mutable_catalog() = std::move(catalog);
  return manifest;
}

}  // namespace terrane::tools
