#include "backup/loss_duplicates.h"

#include <algorithm>
#include <set>
#include <utility>

#include "backup/chunk_places.h"
#include "document/builder.h"

namespace terrane::tools {
namespace {

constexpr size_t kHashesInARequest = 2'000'000;
// The metadata leader notes the end of a move by its wall clock, and moments are hybrid times.
constexpr int64_t kDoubtOfClocksMs = 5'000;

}  // namespace

absl::StatusOr<DuplicateSearch> DuplicateSearch::Of(const v1::Collection& collection, const v1::Catalog& catalog,
                                                    const v1::ListLossesResponse& losses,
                                                    const std::vector<ClosedChunk>& checked) {
  DuplicateSearch search;
  const std::string id_key = document::Builder().Append("_id", 1).Finish();
  for (const v1::Index& index : collection.indexes()) {
    if (index.unique() && index.has_global() && index.state() == v1::Index::READY &&
        index.variant() == v1::Index::NO_VARIANT)
      *search.wanted_.add_indexes() = index;
  }
  TERRANE_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(collection.shard_key()));
  search.ends_with_plain_id_ = !pattern.by_insertion() && pattern.paths() != std::vector<std::string>{"_id"};
  if (search.ends_with_plain_id_) {
    v1::Index& id = *search.wanted_.add_indexes();
    id.set_name("_id_");
    id.set_key(id_key);
  }
  TERRANE_ASSIGN_OR_RETURN(search.values_, routing::UniqueValues::Of(search.wanted_.indexes()));
  std::map<std::string_view, const ClosedChunk*> closed;
  for (const ClosedChunk& one : losses.closed()) {
    if (one.lost().collection_id() == collection.id()) closed[one.lost().min()] = &one;
  }
  std::set<uint64_t> checked_ids;
  for (const ClosedChunk& one : checked) {
    checked_ids.insert(one.lost().id());
    search.since_ms_ = std::min(search.since_ms_, one.lost().complete_ms());
  }
  std::set<std::string_view> lost_shards;
  for (const ClosedChunk& one : losses.closed()) lost_shards.insert(one.chunk().shard());
  for (const v1::Chunk& chunk : catalog.chunks()) {
    if (chunk.collection_id() != collection.id()) continue;
    const auto found = closed.find(chunk.range().min());
    const v1::LostChunk* const lost = found == closed.end() ? nullptr : &found->second->lost();
    // Such a chunk is compared when it has documents again.
    if (lost != nullptr ? lost->complete_ms() == 0 : lost_shards.contains(chunk.shard())) continue;
    search.chunks_.push_back(lost != nullptr ? ChunkOnHeir(*found->second) : chunk);
    Standing& standing = search.standings_.emplace_back();
    if (lost != nullptr) standing.complete_ms = lost->complete_ms();
    standing.is_checked = lost != nullptr && checked_ids.contains(lost->id());
    // The log of the lost shard may have had its writes.
    standing.is_suspect =
        standing.complete_ms > search.since_ms_ && chunk.moved_ms() + kDoubtOfClocksMs > search.since_ms_;
    // Another backup has filled it.
    standing.is_suspect |= lost != nullptr && lost->way_back() == 0 && standing.complete_ms > search.since_ms_;
  }
  return search;
}

void DuplicateSearch::AddHints(size_t place, std::string_view document, bool has_new_key) {
  for (const routing::UniqueValues::Value& value : values_.In(document)) {
    const bool is_plain_id = ends_with_plain_id_ && std::cmp_equal(value.index + 1, wanted_.indexes_size());
    if (has_new_key || !is_plain_id) hints_.emplace_back(value.Hash(), place);
  }
}

void DuplicateSearch::Note(const v1::ShardChangeFile::Change& change) {
  const std::optional<size_t> place = PlaceOfKey(chunks_, change.shard_key());
  if (place && !change.document().empty() && standings_[*place].complete_ms > since_ms_)
    AddHints(*place, change.document(), change.has_new_key());
}

void DuplicateSearch::SuspectShard(const std::string& shard) {
  for (size_t place = 0; place < chunks_.size(); ++place)
    standings_[place].is_suspect |= chunks_[place].shard() == shard && standings_[place].complete_ms > since_ms_;
}

absl::StatusOr<std::vector<OutdatedDocument>> DuplicateSearch::Find(client::Client& client,
                                                                    const client::CallOptions& call) {
  std::map<std::pair<size_t, std::string>, size_t> outdated;  // by place and document: the index
  const auto compare = [&]() -> absl::Status {
    std::ranges::sort(hints_);
    hints_.erase(std::ranges::unique(hints_).begin(), hints_.end());
    for (std::span<const Hints::value_type> left = hints_; !left.empty();
         left = left.subspan(std::min(left.size(), kHashesInARequest)))
      TERRANE_RETURN_IF_ERROR(Compare(client, left.first(std::min(left.size(), kHashesInARequest)), call, &outdated));
    hints_.clear();
    return absl::OkStatus();
  };
  for (size_t place = 0; place < chunks_.size(); ++place) {
    if (!standings_[place].is_suspect) continue;
    TERRANE_RETURN_IF_ERROR(
        ReadDocumentsOfChunks(client, {chunks_[place]}, nullptr, call, [&](size_t, std::string_view document) {
          AddHints(place, document, /*has_new_key=*/true);
          return absl::OkStatus();
        }));
    if (hints_.size() >= kHashesInARequest) TERRANE_RETURN_IF_ERROR(compare());
  }
  TERRANE_RETURN_IF_ERROR(compare());
  std::vector<OutdatedDocument> found;
  found.reserve(outdated.size());
  for (const auto& [where, index] : outdated)
    found.push_back({chunks_[where.first], where.second, wanted_.indexes(static_cast<int>(index)).name()});
  return found;
}

absl::Status DuplicateSearch::Compare(client::Client& client, std::span<const Hints::value_type> hints,
                                      const client::CallOptions& call,
                                      std::map<std::pair<size_t, std::string>, size_t>* outdated) {
  struct Holder {
    size_t place;
    std::string document;
  };
  using Value = std::pair<size_t, std::string>;
  const auto read = [&](const std::set<size_t>& chosen, const std::function<void(size_t, std::string_view)>& take) {
    const std::vector<size_t> places(chosen.begin(), chosen.end());
    std::vector<v1::Chunk> chunks;
    chunks.reserve(places.size());
    for (const size_t place : places) chunks.push_back(chunks_[place]);
    return ReadDocumentsOfChunks(client, chunks, &wanted_, call, [&](size_t at, std::string_view document) {
      take(places[at], document);
      return absl::OkStatus();
    });
  };
  wanted_.clear_hashes();
  for (const auto& [hash, place] : hints) wanted_.add_hashes(hash);
  std::set<size_t> checked;
  for (size_t place = 0; place < chunks_.size(); ++place) {
    if (standings_[place].is_checked) checked.insert(place);
  }
  std::multimap<Value, Holder> holders;
  std::set<size_t> newer;
  std::set<uint64_t> hashes;
  TERRANE_RETURN_IF_ERROR(read(checked, [&](size_t place, std::string_view document) {
    for (const routing::UniqueValues::Value& value : values_.In(document)) {
      bool is_contested = false;
      for (const auto& [hash, other] : std::ranges::equal_range(hints, value.Hash(), {}, &Hints::value_type::first)) {
        if (standings_[other].complete_ms <= standings_[place].complete_ms) continue;
        newer.insert(other);
        is_contested = true;
      }
      if (!is_contested) continue;
      holders.emplace(Value(value.index, value.encoded), Holder{place, std::string(document)});
      hashes.insert(value.Hash());
    }
  }));
  wanted_.mutable_hashes()->Assign(hashes.begin(), hashes.end());
  return read(newer, [&](size_t place, std::string_view document) {
    for (const routing::UniqueValues::Value& value : values_.In(document)) {
      for (auto [holder, end] = holders.equal_range({value.index, value.encoded}); holder != end; ++holder) {
        if (standings_[place].complete_ms > standings_[holder->second.place].complete_ms)
          outdated->try_emplace({holder->second.place, holder->second.document}, value.index);
      }
    }
  });
}

}  // namespace terrane::tools
