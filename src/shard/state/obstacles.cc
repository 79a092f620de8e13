#include "shard/state/obstacles.h"

#include <algorithm>

#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

std::vector<KeyRange> RangesWithout(const std::vector<KeyRange>& ranges, const KeyRange& dropped) {
  std::vector<KeyRange> rest;
  for (const KeyRange& range : ranges) {
    rest.push_back(range.Intersect({"", dropped.min}));
    if (dropped.max) rest.push_back(range.Intersect({*dropped.max, std::nullopt}));
  }
  std::erase_if(rest, [](const KeyRange& range) { return range.Empty(); });
  return rest;
}

}  // namespace

Obstacles::Copy& Obstacles::CopyOf(CopyId id, const Ownership& ownership) {
  const auto [found, is_new] = copies_.try_emplace(id);
  if (is_new) {
    for (const OwnedChunk* chunk : ownership.OfCopy(id)) found->second.ranges.push_back(chunk->range);
  }
  return found->second;
}

void Obstacles::Note(const v1::ShardEntry& entry, bool fits, const Ownership& ownership) {
  const auto copy_of = [&](const auto& step) -> Copy& { return CopyOf(CopyId(step.copy_id()), ownership); };
  const auto add = [&](const auto& step) { copy_of(step).ranges.push_back(FromProto(step.range())); };
  if (entry.has_create_chunk()) add(entry.create_chunk());
  if (entry.has_prepare_copy()) add(entry.prepare_copy());
  if (entry.has_drop_copy()) {
    Copy& copy = copy_of(entry.drop_copy());
    copy.ranges = RangesWithout(copy.ranges, FromProto(entry.drop_copy().range()));
    copy.fits = copy.fits || copy.ranges.empty();
  } else if (entry.has_set_indexes() || entry.create_chunk().has_schema()) {
    const v1::SetIndexes& schema = entry.has_set_indexes() ? entry.set_indexes() : entry.create_chunk().schema();
    Copy& copy = copy_of(schema);
    if (schema.schema_revision() < copy.schema_revision) return;
    copy.schema_revision = schema.schema_revision();
    copy.fits = fits;
  } else if (!fits) {
    needs_newer_version_ = true;
  }
}

bool Obstacles::AreGone() const {
  return !needs_newer_version_ && std::ranges::all_of(copies_, [](const auto& copy) { return copy.second.fits; });
}

}  // namespace terrane::shard
