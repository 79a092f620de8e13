#include "ownership/state_records.h"

#include <set>

#include "common/feature_level.h"
#include "common/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// 0: there is no such record.
absl::StatusOr<uint64_t> LoadNumber(const storage::ReadView& view, std::string_view name) {
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(name));
  if (!record) return 0;
  if (record->size() != 8) return DataLoss("the record '", name, "' of the state is damaged");
  uint64_t number = 0;
  for (const char byte : *record) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

void SaveNumber(std::string_view name, uint64_t number, storage::ApplyBatch* batch) {
  std::string record;
  for (int shift = 56; shift >= 0; shift -= 8) record.push_back(static_cast<char>(number >> shift));
  batch->PutState(name, record);
}

std::string ChunkRecord(size_t slot) {
  std::string name = "chunk/";
  for (int shift = 24; shift >= 0; shift -= 8) name.push_back(static_cast<char>(slot >> shift));
  return name;
}

absl::StatusOr<v1::OwnershipState> LoadHead(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(kOwnershipRecord));
  v1::OwnershipState state;
  if (record && !state.ParseFromString(*record)) return DataLoss("the record 'ownership' of the state is damaged");
  return state;
}

absl::StatusOr<std::vector<std::string>> LoadSlots(const storage::ReadView& view, size_t count) {
  std::vector<std::string> slots;
  for (size_t slot = 0; slot < count; ++slot) {
    TERRANE_ASSIGN_OR_RETURN(auto record, view.GetState(ChunkRecord(slot)));
    if (!record) return DataLoss("the record of chunk ", slot, " of the state is missing");
    slots.push_back(*std::move(record));
  }
  return slots;
}

}  // namespace

std::string ProgressRecord(CopyId copy, std::string_view min) {
  std::string name = "progress/";
  for (int shift = 24; shift >= 0; shift -= 8) name.push_back(static_cast<char>(copy.value() >> shift));
  name.append(min);
  return name;
}

absl::StatusOr<ChunkRecords> ChunkRecords::Load(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const v1::OwnershipState head, LoadHead(view));
  ChunkRecords records;
  TERRANE_ASSIGN_OR_RETURN(records.slots_, LoadSlots(view, head.chunk_slots()));
  return records;
}

void ChunkRecords::Save(v1::OwnershipState* state, storage::ApplyBatch* batch) {
  std::set<std::string> unsaved;
  for (v1::OwnedChunk& chunk : *state->mutable_chunks()) {
    // The progress record has these, and they change with each write.
    chunk.clear_digest();
    if (chunk.has_side()) chunk.mutable_side()->clear_sum();
    if (chunk.has_import()) chunk.mutable_import()->clear_cursor();
    unsaved.insert(chunk.SerializeAsString());
  }
  // Each slot has a record, so that a missing one is noticed. Free slots have an empty one.
  std::vector<size_t> outdated;
  for (size_t slot = 0; slot < slots_.size(); ++slot) {
    if (unsaved.erase(slots_[slot]) == 0) outdated.push_back(slot);
  }
  while (outdated.size() < unsaved.size()) {
    outdated.push_back(slots_.size());
    slots_.emplace_back();
  }
  for (const size_t slot : outdated) {
    if (unsaved.empty() && slots_[slot].empty()) continue;
    slots_[slot] = unsaved.empty() ? "" : std::move(unsaved.extract(unsaved.begin()).value());
    batch->PutState(ChunkRecord(slot), slots_[slot]);
  }
  state->clear_chunks();
  state->set_chunk_slots(static_cast<uint32_t>(slots_.size()));
}

absl::StatusOr<Ownership> LoadOwnership(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(v1::OwnershipState state, LoadHead(view));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> slots, LoadSlots(view, state.chunk_slots()));
  for (const std::string& record : slots) {
    if (!record.empty() && !state.add_chunks()->ParseFromString(record))
      return DataLoss("the record of a chunk in the state is damaged");
  }
  TERRANE_ASSIGN_OR_RETURN(Ownership ownership, Ownership::Load(state));
  for (const OwnedChunk* chunk : ownership.All()) {
    const CopyId copy = chunk->copy;
    const std::string min = chunk->range.min;
    TERRANE_ASSIGN_OR_RETURN(const auto bytes, view.GetState(ProgressRecord(copy, min)));
    v1::ChunkProgress progress;
    if (!bytes || !progress.ParseFromString(*bytes)) {
      return DataLoss("the progress record of copy ", copy.value(), " at ", chunk->range.ToString(),
                      " is missing or damaged");
    }
    ownership.SetProgress(copy, min, progress);
  }
  return ownership;
}

absl::StatusOr<uint64_t> LoadHybridTime(const storage::ReadView& view) {
  return LoadNumber(view, kHybridTimeRecord);
}

void SaveHybridTime(uint64_t time, storage::ApplyBatch* batch) {
  SaveNumber(kHybridTimeRecord, time, batch);
}

absl::StatusOr<uint32_t> LoadFeatureLevel(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const uint64_t level, LoadNumber(view, kFeatureLevelRecord));
  return LevelFrom(static_cast<uint32_t>(level));
}

void SaveFeatureLevel(uint32_t level, storage::ApplyBatch* batch) {
  SaveNumber(kFeatureLevelRecord, level, batch);
}

bool SaveOwnership(Ownership* ownership, storage::ApplyBatch* batch, ChunkRecords* records) {
  const Ownership::ChangedRecords changed = ownership->TakeChanges();
  bool visible = changed.structure;
  if (changed.structure) {
    v1::OwnershipState state = ownership->Save();
    if (records != nullptr) records->Save(&state, batch);
    batch->PutState(kOwnershipRecord, state.SerializeAsString());
  }
  for (const auto& [copy, min] : changed.gone) batch->DeleteState(ProgressRecord(copy, min));
  for (const auto& [copy, min] : changed.progress) {
    const auto progress = ownership->Progress(copy, min);
    if (!progress) continue;
    if (progress->cursor() != 0) visible = true;
    batch->PutState(ProgressRecord(copy, min), progress->SerializeAsString());
  }
  return visible;
}

}  // namespace terrane::shard
