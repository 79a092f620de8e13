#include "migration/ownership/state_records.h"

#include <set>
#include <utility>

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "migration/ownership/convert.h"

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

// From this level on, no program has written the store that does not keep the lists of slots.
constexpr uint32_t kSlotListsLevel = 12;
constexpr size_t kSlotBytes = 4;

std::string FourBytes(uint32_t number) {
  std::string bytes;
  for (int shift = 24; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(number >> shift));
  return bytes;
}

std::string ChunkRecord(uint32_t slot) {
  return "chunk/" + FourBytes(slot);
}

std::string SlotsRecord(CopyId copy) {
  return "slots/" + FourBytes(copy.value());
}

std::string ListOfSlots(const std::set<uint32_t>& slots) {
  std::string list;
  for (const uint32_t slot : slots) list += FourBytes(slot);
  return list;
}

absl::StatusOr<v1::OwnershipState> LoadHead(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(kOwnershipRecord));
  v1::OwnershipState state;
  if (record && !state.ParseFromString(*record)) return DataLoss("the record 'ownership' of the state is damaged");
  return state;
}

absl::StatusOr<std::vector<std::string>> LoadSlots(const storage::ReadView& view, size_t count) {
  std::vector<std::string> slots;
  for (uint32_t slot = 0; slot < count; ++slot) {
    TERRANE_ASSIGN_OR_RETURN(auto record, view.GetState(ChunkRecord(slot)));
    if (!record) return DataLoss("the record of chunk ", slot, " of the state is missing");
    slots.push_back(*std::move(record));
  }
  return slots;
}

absl::StatusOr<Ownership> LoadChunks(const storage::ReadView& view, v1::OwnershipState state,
                                     const std::vector<std::string>& slots) {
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

}  // namespace

std::string ProgressRecord(CopyId copy, std::string_view min) {
  std::string name = "progress/" + FourBytes(copy.value());
  name.append(min);
  return name;
}

absl::StatusOr<ChunkRecords> ChunkRecords::Load(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(const v1::OwnershipState head, LoadHead(view));
  ChunkRecords records;
  TERRANE_ASSIGN_OR_RETURN(records.slots_, LoadSlots(view, head.chunk_slots()));
  v1::OwnedChunk chunk;
  for (uint32_t slot = 0; slot < records.slots_.size(); ++slot) {
    if (records.slots_[slot].empty()) {
      records.free_.push_back(slot);
      continue;
    }
    if (!chunk.ParseFromString(records.slots_[slot])) return DataLoss("the record of a chunk in the state is damaged");
    records.slots_of_[CopyId(chunk.copy_id())].insert(slot);
  }
  for (const auto& [copy, slots] : records.slots_of_) {
    records.loaded_.insert(copy);
    TERRANE_ASSIGN_OR_RETURN(const auto list, view.GetState(SlotsRecord(copy)));
    if (list != ListOfSlots(slots)) records.unlisted_.insert(copy);
  }
  return records;
}

uint32_t ChunkRecords::Save(const Ownership& ownership, storage::ApplyBatch* batch) {
  std::set<CopyId> changed = std::exchange(loaded_, {});
  ownership.copies().AddUnshared(saved_, &changed);
  saved_.AddUnshared(ownership.copies(), &changed);
  for (const CopyId copy : changed) SaveCopy(ownership, copy, batch);
  saved_ = ownership.copies();
  return static_cast<uint32_t>(slots_.size());
}

void ChunkRecords::SaveCopy(const Ownership& ownership, CopyId copy, storage::ApplyBatch* batch) {
  std::set<std::string> unsaved;
  for (const OwnedChunk* const owned : ownership.OfCopy(copy)) {
    v1::OwnedChunk chunk = ToProto(*owned);
    // The progress record has these, and they change with each write.
    chunk.clear_digest();
    if (chunk.has_side()) chunk.mutable_side()->clear_sum();
    if (chunk.has_import()) chunk.mutable_import()->clear_cursor();
    unsaved.insert(chunk.SerializeAsString());
  }
  std::set<uint32_t>& used = slots_of_[copy];
  const std::set<uint32_t> before = used;
  std::set<uint32_t> outdated;
  for (const uint32_t slot : before) {
    if (unsaved.erase(slots_[slot]) > 0) continue;
    slots_[slot].clear();
    used.erase(slot);
    free_.push_back(slot);
    outdated.insert(slot);
  }
  for (const std::string& record : unsaved) {
    if (free_.empty()) {
      free_.push_back(static_cast<uint32_t>(slots_.size()));
      slots_.emplace_back();
    }
    slots_[free_.back()] = record;
    used.insert(free_.back());
    outdated.insert(free_.back());
    free_.pop_back();
  }
  // Each slot has a record, so that a missing one is noticed. Free slots have an empty one.
  for (const uint32_t slot : outdated) batch->PutState(ChunkRecord(slot), slots_[slot]);
  if (used != before) unlisted_.insert(copy);
  if (used.empty()) slots_of_.erase(copy);
}

void ChunkRecords::SaveLists(storage::ApplyBatch* batch) {
  for (const CopyId copy : unlisted_) {
    if (const auto slots = slots_of_.find(copy); slots != slots_of_.end()) {
      batch->PutState(SlotsRecord(copy), ListOfSlots(slots->second));
    } else {
      batch->DeleteState(SlotsRecord(copy));
    }
  }
  unlisted_.clear();
}

absl::StatusOr<Ownership> LoadOwnership(const storage::ReadView& view) {
  TERRANE_ASSIGN_OR_RETURN(v1::OwnershipState state, LoadHead(view));
  TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> slots, LoadSlots(view, state.chunk_slots()));
  return LoadChunks(view, std::move(state), slots);
}

absl::StatusOr<Ownership> LoadOwnership(const storage::ReadView& view, CopyId copy) {
  TERRANE_ASSIGN_OR_RETURN(const uint32_t level, LoadFeatureLevel(view));
  TERRANE_ASSIGN_OR_RETURN(const auto list, view.GetState(SlotsRecord(copy)));
  if (level < kSlotListsLevel || !list) return LoadOwnership(view);
  std::vector<std::string> slots;
  for (size_t at = 0; at < list->size(); at += kSlotBytes) {
    TERRANE_ASSIGN_OR_RETURN(auto record, view.GetState("chunk/" + list->substr(at, kSlotBytes)));
    if (!record) return DataLoss("the record of a chunk of copy ", copy.value(), " is missing in the state");
    slots.push_back(*std::move(record));
  }
  TERRANE_ASSIGN_OR_RETURN(v1::OwnershipState state, LoadHead(view));
  return LoadChunks(view, std::move(state), slots);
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
    v1::OwnershipState state = records == nullptr ? ownership->Save() : ownership->SaveWithoutChunks();
    if (records != nullptr) state.set_chunk_slots(records->Save(*ownership, batch));
    batch->PutState(kOwnershipRecord, state.SerializeAsString());
  }
  if (records != nullptr) records->SaveLists(batch);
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
