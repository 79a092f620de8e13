// Feature levels let programs of different versions work together.
//
// Each program knows the log entries up to its own level. Processes tell each other their levels. The logs of a cluster
// contain only entries up to the cluster's level, which `terrane upgrade finish` raises when all processes know the next
// one. Until then each process can go back to its older program.
//
//   level 1  everything up to version 0.1.0, whose programs do not name a level
//   level 2  RaiseLevel, in the logs of shards and of the metadata service
//   level 3  collections that are not sharded, renaming, indexes; retry records with the answer of a find-and-modify, or of an
//            operation that found nothing
//   level 4  transactions
//   level 5  users
//   level 6  the way back and the events of moves, segments that are added in the background, KeepView
//   level 7  the balancer: merges, pins, zones, shards that drain or are removed; a record for each chunk on shards
//   level 8  change streams: commands of the metadata service have hybrid times, and its state has the former names
//   level 9  resharding
//   level 10 collections that are closed to writes
//   level 11 transactions over several shards
//   level 12 indexes from sorted files, and the repair of their entries; paused moves; resharding from shard to shard
//   level 13 an index notes which of its fields have arrays
//   level 14 options of collections, views, indexes of format 2, documents without their shard key
//   level 15 text and geo indexes, which have format 3
//   level 16 the metadata service knows the nodes of `terrane serve`
//   level 17 write gates that cover a database; their writer creates, renames and drops collections
//   level 18 further built-in roles and custom ones
//   level 19 patches of large documents, in the log and the oplog; ordered inserts that commit together
//   level 20 version 0.2.0 (docs/internals/data-layout.md lists what it adds)
//   level 21 version 0.3.0 (likewise)
//
// To add an entry: raise kFeatureLevel once in each version that adds any, and give the entry its level in LevelOf() of
// shard/state/entry_level.h or metadata/state/command_level.h. A new field of an old kind needs that as well, because
// older replicas would ignore it, and their data would differ. The same holds for requests: an older server ignores
// new fields. So a field that changes what a request means belongs into a new method, or is sent only to servers whose
// level is known to be high enough.
#pragma once

#include <algorithm>
#include <cstdint>

namespace terrane {

inline constexpr uint32_t kFeatureLevel = 21;
// Of programs that do not name a level.
inline constexpr uint32_t kFirstFeatureLevel = 1;
// From this level on, all replicas know what find-and-modify and bulk writes add to retry records.
inline constexpr uint32_t kAnswersLevel = 3;
inline constexpr uint32_t kTransactionsLevel = 4;
// Proxies of a smaller level would let clients in without a login.
inline constexpr uint32_t kUsersLevel = 5;
inline constexpr uint32_t kWayBackLevel = 6;
inline constexpr uint32_t kPlacementLevel = 7;
inline constexpr uint32_t kChangeStreamsLevel = 8;
inline constexpr uint32_t kReshardingLevel = 9;
inline constexpr uint32_t kWriteGateLevel = 10;
inline constexpr uint32_t kPrepareLevel = 11;
inline constexpr uint32_t kSortedIndexesLevel = 12;
inline constexpr uint32_t kPausedMovesLevel = 12;
inline constexpr uint32_t kDirectReshardingLevel = 12;
inline constexpr uint32_t kArrayFieldsLevel = 13;
inline constexpr uint32_t kOptionsLevel = 14;
inline constexpr uint32_t kTextAndGeoLevel = 15;
inline constexpr uint32_t kNodesLevel = 16;
inline constexpr uint32_t kDatabaseGateLevel = 17;
inline constexpr uint32_t kRolesLevel = 18;
inline constexpr uint32_t kPatchesLevel = 19;
inline constexpr uint32_t kOrderedInsertsLevel = 19;
// Everything that version 0.2.0 adds.
inline constexpr uint32_t kVersion02Level = 20;
// Everything that version 0.3.0 adds.
inline constexpr uint32_t kVersion03Level = 21;

// The first level with this format of index entries.
inline uint32_t LevelOfIndexFormat(uint32_t format) {
  if (format > 3) return kVersion02Level;
  return format > 2 ? kTextAndGeoLevel : format > 1 ? kOptionsLevel : 3;
}

// The level that a field of a message stands for; 0 means that the program does not name one.
inline uint32_t LevelFrom(uint32_t field) {
  return std::max(field, kFirstFeatureLevel);
}

}  // namespace terrane
