// The feature level of each kind of log entry (common/limits/feature_level.h).
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// For a WriteEntry or an ImportBatch.
template <typename Write>
bool HasPatches(const Write& write) {
  return std::ranges::any_of(write.changes(), [](const auto& change) { return !change.patch().empty(); });
}

// A transaction has only such changes, or none.
inline bool AreOrderedWrites(const google::protobuf::RepeatedPtrField<terrane::v1::WriteEntry>& parts) {
  return !parts.empty() && !parts[0].changes().empty() && parts[0].changes(0).batch() != 0;
}

inline bool IsOneOfSeveralPieces(const terrane::v1::PrepareEntry& entry) {
  return entry.piece() > 0 || entry.more_follow();
}

// Whether the changes say how they were written.
inline bool TellsWrites(const terrane::v1::WriteEntry& write) {
  return write.has_author() || write.later_times() != 0 || std::ranges::any_of(write.changes(), [](const auto& change) {
           return !change.paths().empty() || change.new_id();
         });
}

inline bool IsWriteOfVersion03(const terrane::v1::WriteEntry& write) {
  return write.name_revision() != 0 || write.time_step() != 0 || write.longest_delay() != 0;
}

inline bool HasSchemaOfVersion02(const terrane::v1::SetIndexes& schema) {
  return document::HasKindOrExpiry(schema.options()) ||
         std::ranges::any_of(schema.indexes(), &terrane::v1::Index::prepare_unique) ||
         std::ranges::any_of(schema.indexes(), &terrane::v1::Index::has_global);
}

// The compiler warns if a new kind is missing here.
inline uint32_t LevelOf(const terrane::v1::ShardEntry& entry) {
  using Entry = terrane::v1::ShardEntry;
  switch (entry.entry_case()) {
    case Entry::kSplitBegin:
    case Entry::kSplit:
    case Entry::kSplitEnd:
    case Entry::kFence:
    case Entry::kFenceReads:
    case Entry::kEndAttempt:
    case Entry::kReleaseCopy:
    case Entry::kBeginRangeRepair:
    case Entry::kComplete:
    case Entry::kOwnCopy:
    case Entry::kRecertify:
    case Entry::kForgetMoves:
    case Entry::ENTRY_NOT_SET:
    case Entry::kRaiseLevel:  // proposed only when all replicas know the level to which it raises the log
      return kFirstFeatureLevel;
    case Entry::kDropEmptyCopy:
    case Entry::kIndexRange:
    case Entry::kEndIndexCheck:
      return 3;
    case Entry::kReserveTime:
      return kTransactionsLevel;
    case Entry::kTransaction:
      if (std::ranges::any_of(entry.transaction().parts(), IsWriteOfVersion03)) return kVersion03Level;
      if (std::ranges::any_of(entry.transaction().parts(), TellsWrites)) return kVersion02Level;
      if (AreOrderedWrites(entry.transaction().parts())) return kOrderedInsertsLevel;
      return entry.transaction().has_prepared() ? kPrepareLevel : kTransactionsLevel;
    case Entry::kPrepare:
      if (std::ranges::any_of(entry.prepare().parts(), IsWriteOfVersion03)) return kVersion03Level;
      if (IsOneOfSeveralPieces(entry.prepare()) || std::ranges::any_of(entry.prepare().parts(), TellsWrites))
        return kVersion02Level;
      return AreOrderedWrites(entry.prepare().parts()) ? kOrderedInsertsLevel : kPrepareLevel;
    case Entry::kResolve:
      return kPrepareLevel;
    case Entry::kPin:
      return entry.pin().keep_from() != 0 ? kWayBackLevel : kFirstFeatureLevel;
    case Entry::kCreateChunk:
      if (entry.create_chunk().hidden() || !entry.create_chunk().schema().write_gate().closed_by().empty())
        return kVersion03Level;
      if (HasSchemaOfVersion02(entry.create_chunk().schema())) return kVersion02Level;
      if (entry.create_chunk().has_schema()) return kOptionsLevel;
      return entry.create_chunk().lost() != 0 ? kPlacementLevel : kFirstFeatureLevel;
    case Entry::kPrepareCopy:
      if (entry.prepare_copy().leased()) return kVersion03Level;
      if (entry.prepare_copy().shared()) return kPlacementLevel;
      return entry.prepare_copy().standby() ? kWayBackLevel : kFirstFeatureLevel;
    case Entry::kWrite:
      if (IsWriteOfVersion03(entry.write())) return kVersion03Level;
      if (TellsWrites(entry.write())) return kVersion02Level;
      if (HasPatches(entry.write())) return kPatchesLevel;
      return entry.write().writer() != 0 ? kWriteGateLevel : kFirstFeatureLevel;
    case Entry::kBeginIndexBuild:
    case Entry::kIndexBuildStep:
    case Entry::kRepairIndexes:
      return kSortedIndexesLevel;
    case Entry::kSetIndexes:
      if (entry.set_indexes().name_revision() != 0 || !entry.set_indexes().write_gate().closed_by().empty())
        return kVersion03Level;
      if (HasSchemaOfVersion02(entry.set_indexes())) return kVersion02Level;
      if (const auto& all = entry.set_indexes().indexes(); !all.empty()) {
        if (std::ranges::any_of(all, &terrane::v1::Index::has_max_entries_bytes)) return kVersion02Level;
        const uint32_t format = std::ranges::max_element(all, {}, &terrane::v1::Index::format)->format();
        if (format > 1) return LevelOfIndexFormat(format);
      }
      if (entry.set_indexes().has_options()) return kOptionsLevel;
      if (entry.set_indexes().at_once()) return kSortedIndexesLevel;
      return entry.set_indexes().has_write_gate() ? kWriteGateLevel : 3;
    case Entry::kDropCopy:
      return entry.drop_copy().retries_until_ms() != 0 ? kVersion03Level : kFirstFeatureLevel;
    case Entry::kExpireRetries:
      if (entry.expire_retries().of_dropped() || !entry.expire_retries().first_open().empty() ||
          !entry.expire_retries().marks().empty())
        return kVersion03Level;
      return entry.expire_retries().buckets().empty() ? kFirstFeatureLevel : kVersion02Level;
    case Entry::kImportBatch:
      if (std::ranges::any_of(entry.import_batch().changes(), &terrane::v1::Change::ended_until_ms))
        return kVersion03Level;
      return HasPatches(entry.import_batch()) ? kVersion02Level : kFirstFeatureLevel;
    case Entry::kIngestSegment:
      return entry.ingest_segment().has_restored_after() ? kVersion02Level : kFirstFeatureLevel;
    case Entry::kRefuseCommit:
    case Entry::kFsyncLocks:
    case Entry::kTakeBack:
    case Entry::kGiveUpCopy:
    case Entry::kBeginEpoch:
    case Entry::kSettleEpoch:
      return kVersion03Level;
    case Entry::kKeepView:
      return kWayBackLevel;
    case Entry::kReshard:
      return entry.reshard().has_sender() ? kDirectReshardingLevel : kReshardingLevel;
  }
  return kFirstFeatureLevel;
}

}  // namespace terrane::shard
