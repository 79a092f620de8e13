#include "metadata/rebuild/owners.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>

#include "migration/ranges.h"

namespace terrane::metadata {

std::vector<ChosenOwner> ChooseOwners(const std::vector<ShardRecord>& records,
                                      const std::function<Claim(const v1::OwnedChunk&)>& claim_of) {
  std::vector<ChosenOwner> candidates;
  for (const ShardRecord& record : records) {
    const Claim claim = claim_of(*record.chunk);
    if (claim != Claim::kNone) candidates.push_back({record.chunk->range(), record, claim == Claim::kOldCopy});
  }
  std::ranges::stable_sort(candidates, std::greater<>(), [](const ChosenOwner& one) {
    const v1::OwnedChunk& chunk = *one.record.chunk;
    return std::tuple(!one.is_old_copy, chunk.token(), chunk.state() != v1::OwnedChunk::COMPLETE);
  });
  std::map<std::string, ChosenOwner> chosen;  // by first key
  for (const ChosenOwner& candidate : candidates) {
    const KeyRange range = migration::FromProto(candidate.range);
    const auto overlaps = [&range](const auto& other) {
      return migration::FromProto(other.second.range).Overlaps(range);
    };
    const auto next = chosen.lower_bound(range.min);
    if ((next == chosen.end() || !overlaps(*next)) && (next == chosen.begin() || !overlaps(*std::prev(next))))
      chosen.emplace(range.min, candidate);
  }
  std::vector<ChosenOwner> parts;
  std::optional<std::string> reached = "";
  for (auto& [min, owner] : chosen) {
    if (reached != min)
      parts.push_back({.range = migration::ToProto(KeyRange{reached.value_or(""), min}), .record = {}});
    reached = migration::FromProto(owner.range).max;
    parts.push_back(std::move(owner));
  }
  if (reached) parts.push_back({.range = migration::ToProto(KeyRange{*reached, std::nullopt}), .record = {}});
  return parts;
}

}  // namespace terrane::metadata
