// Indexes: the steps of a build from sorted files.
#include <algorithm>

#include "common/base/status.h"
#include "migration/ownership/ownership_result.h"
#include "shard/state/indexes.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Ids of indexes stay below it.
constexpr uint32_t kFirstBuildPrefix = uint32_t{1} << 31;
// For the entries, and both keys of side records.
constexpr uint32_t kPrefixesOfABuild = 3;

absl::Status FoldSideRecords(const storage::ReadView& view, const CopyIndex& index, const v1::IndexBuildStep& step,
                             storage::ApplyBatch* batch) {
  const CopyId copy(step.copy_id());
  for (const bool present : {false, true}) {
    const uint32_t side = present ? index.present_prefix() : index.changed_prefix();
    const auto record = view.IndexEntries(copy, side, RangeOfFold(step));
    for (; record->Valid(); record->Next()) {
      const auto [values, shard_key, id] = EntryAt(*record);
      present ? batch->PutIndexEntry(copy, index.prefix(), values, shard_key, id)
              : batch->DeleteIndexEntry(copy, index.prefix(), values, shard_key, id);
      batch->DeleteIndexEntry(copy, side, values, shard_key, id);
    }
    TERRANE_RETURN_IF_ERROR(record->status());
  }
  return absl::OkStatus();
}

}  // namespace

v1::IndexPlace SavePlace(const EntryPlace& place) {
  v1::IndexPlace saved;
  saved.set_values(std::string(place.values));
  saved.set_shard_key(std::string(place.shard_key));
  saved.set_id(std::string(place.id));
  return saved;
}

KeyRange RangeOfFold(const v1::IndexBuildStep& step) {
  const auto key = [](const v1::IndexPlace& place) { return StrCat(place.values(), place.shard_key(), place.id()); };
  // In the store, small numbers follow the place.
  return {.min = key(step.after()), .max = step.has_last() ? std::optional(key(step.last()) + '\xff') : std::nullopt};
}

absl::StatusOr<bool> NeedsNoMoreFiles(const storage::ReadView& view, CopyId copy, Position build) {
  if (view.AppliedPosition() < build) return false;
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(IndexesRecord(copy)));
  if (!record) return true;
  TERRANE_ASSIGN_OR_RETURN(const auto known, ParseIndexes(*record));
  return std::ranges::none_of(known->indexes, [&](const CopyIndex& index) {
    return index.Is(v1::CopyIndex::SORTING) && index.record.build() == build.value();
  });
}

EntryResult Indexes::ApplyBegin(const v1::BeginIndexBuild& entry, Position position, storage::ApplyBatch* batch) {
  const CopyId copy(entry.copy_id());
  Outcome outcome = Outcome::kAlready;
  for (const uint32_t id : entry.indexes()) {
    const CopyIndex* const known = Find(copy, id);
    if (known == nullptr || !known->Is(v1::CopyIndex::ADDING)) continue;
    IndexesOfCopy& indexes = Mutable(copy);
    CopyIndex& index = *std::ranges::find(indexes.indexes, id, &CopyIndex::id);
    if (index.record.has_reached()) Clear(copy, &index, batch);
    index.record.set_state(v1::CopyIndex::SORTING);
    index.record.set_build(position.value());
    index.record.set_prefix(kFirstBuildPrefix + indexes.prefixes);
    indexes.prefixes += kPrefixesOfABuild;
    outcome = Outcome::kApplied;
  }
  return Done(outcome, position);
}

bool Indexes::IsDue(const v1::IndexBuildStep& step) const {
  const CopyIndex* const index = Find(CopyId(step.copy_id()), step.index());
  if (index == nullptr || index->record.build() != step.build()) return false;
  if (EntryAt(index->record.done()) != EntryAt(step.after())) return false;
  return index->Is(step.kind() == v1::IndexBuildStep::FOLD ? v1::CopyIndex::FOLDING : v1::CopyIndex::SORTING);
}

absl::Status Indexes::ApplyStep(const v1::IndexBuildStep& step, const storage::ReadView& view,
                                storage::ApplyBatch* batch) {
  const CopyId copy(step.copy_id());
  if (step.kind() == v1::IndexBuildStep::FAIL) {
    Fail(copy, step.index(), step.problem(), batch);
    return absl::OkStatus();
  }
  NoteValues(copy, step.index(), ArrayFieldsOf(step), step.types());
  CopyIndex& index = *std::ranges::find(Mutable(copy).indexes, step.index(), &CopyIndex::id);
  if (step.kind() == v1::IndexBuildStep::FOLD) TERRANE_RETURN_IF_ERROR(FoldSideRecords(view, index, step, batch));
  index.record.clear_done();
  if (step.has_last()) {
    *index.record.mutable_done() = step.last();
  } else if (step.kind() == v1::IndexBuildStep::END_INGEST) {
    index.record.set_state(v1::CopyIndex::FOLDING);
    files_ended_.insert(copy);
  } else {
    index.record.set_state(index.StateAfterBuild());
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
