// The feature level of each kind of command (common/limits/feature_level.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "common/limits/certificate_setting.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/value.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

inline constexpr size_t kLongestIndexNameOfVersion01 = 120;

// Whether the command has options or indexes that only version 0.2 knows.
inline bool HasSchemaOfVersion02(const v1::MetadataCommand& command) {
  const v1::Index& index = command.create_index().index();
  const v1::MetadataCommand::ConfigureCollection& configure = command.configure_collection();
  return index.has_max_entries_bytes() || index.prepare_unique() ||
         index.name().size() > kLongestIndexNameOfVersion01 || configure.index().has_prepare_unique() ||
         configure.index().has_unique() || document::HasKindOrExpiry(configure.options()) ||
         document::HasKindOrExpiry(command.create_unsharded().options()) ||
         command.create_unsharded().unlisted_until_ms() != 0 || configure.lists() ||
         command.set_write_gate().gate().holds_writes();
}

inline bool HasUserOfVersion02(const v1::MetadataCommand& command) {
  const auto has_new_fields = [](const auto& user) {
    return !user.database().empty() || user.has_sha1_keys() || !user.custom_data().empty() ||
           !user.restrictions().empty();
  };
  return command.create_user().user().name().size() > kLongestCommonName ||
         has_new_fields(command.create_user().user()) || has_new_fields(command.update_user()) ||
         command.update_user().mechanisms() != v1::EACH_ALLOWED_SCRAM || !command.drop_user().database().empty() ||
         command.create_user().needs_no_admin() || command.update_user().needs_no_admin() ||
         command.drop_user().needs_no_admin() || !command.change_role().restrictions().empty();
}

// Whether the command has a part that keeps two callers from overwriting each other's changes.
inline bool HasConditionOfVersion03(const v1::MetadataCommand& command) {
  return command.set_zone().has_expected_zones() || command.configure_balancing().has_expected_zones() ||
         command.shard_collection().has_expected_zones() || command.start_resharding().has_expected_zones() ||
         command.set_zone().needs_shard() || command.tag_shard().needs_shard() ||
         !command.set_setting().others().empty() || command.update_user().may_lack_roles();
}

inline bool HasPlacementOfVersion03(const v1::MetadataCommand& command) {
  const v1::Resharding& wanted = command.start_resharding().wanted();
  return command.create_unsharded().has_layout() || command.shard_collection().by_balancer() ||
         command.configure_balancing().options().has_chosen_ms() || wanted.by_balancer() || wanted.step() != 0 ||
         wanted.kind() == v1::SPREAD || command.configure_collection().spread_arrays() != 0 ||
         command.advance_resharding().schema_revision() != 0 || command.advance_resharding().has_new_digest();
}

// The compiler warns if a new kind is missing here.
inline uint32_t LevelOf(const v1::MetadataCommand& command) {
  using Command = v1::MetadataCommand;
  if (HasConditionOfVersion03(command) || command.remove_shard().has_lost_records() ||
      command.remove_shard().restores())
    return kVersion03Level;
  if (HasPlacementOfVersion03(command)) return kVersion03Level;
  if (command.create_collection().step() != 0 || command.create_unsharded().step() != 0 ||
      command.rename_collection().step() != 0 || command.create_index().step() != 0)
    return kVersion03Level;
  if (command.set_setting().has_expected() || !command.announce_node().node().region().empty()) return kVersion02Level;
  if (HasUserOfVersion02(command)) return kVersion02Level;
  // Older programs cannot read a shard key with a field of a reference, such as {"src.$id": 1}, or a later hashed one.
  for (const std::string* key : {&command.create_collection().shard_key(), &command.shard_collection().shard_key(),
                                 &command.start_resharding().wanted().new_key()}) {
    bool is_first = true;
    for (const document::Field& field : document::Fields(*key)) {
      if (!std::exchange(is_first, false) && !field.value.IsNumber()) return kVersion02Level;
      if (field.name.find(".$") != std::string_view::npos) return kVersion02Level;
    }
  }
  const v1::Resharding& wanted = command.start_resharding().wanted();
  if (HasSchemaOfVersion02(command) || command.shard_collection().spreads() || command.create_collection().spread() ||
      wanted.kind() != v1::NEW_KEY || !wanted.shards().empty() || !wanted.zones().empty())
    return kVersion02Level;
  for (const auto* roles :
       {&command.create_user().user().roles(), &command.update_user().grant(), &command.update_user().revoke()}) {
    if (std::ranges::count(*roles, v1::UserRole::NAMED, &v1::UserRole::kind) > 0) return kRolesLevel;
  }
  if (command.set_write_gate().gate().covers_database() || command.create_collection().writer() != 0 ||
      command.create_unsharded().writer() != 0 || command.configure_collection().writer() != 0 ||
      command.rename_collection().writer() != 0 || command.drop_collection().writer() != 0)
    return kDatabaseGateLevel;
  if (!command.node_note().empty() || command.drain_shards().automatic() || command.remove_shard().frees_nodes())
    return kNodesLevel;
  if (!command.note().empty()) return kPlacementLevel;
  switch (command.command_case()) {
    case Command::kInitializeCluster:
    case Command::kRegisterShard:
    case Command::kCreateCollection:
    case Command::kCollectionReady:
    case Command::kDropCollection:
    case Command::kCollectionGone:
    case Command::kSplitChunk:
    case Command::kAdvanceMigration:
    case Command::kEndAttempt:
    case Command::kCommitMigration:
    case Command::kRequestAbort:
    case Command::kForgetMigrations:
    case Command::kSetSetting:
    case Command::COMMAND_NOT_SET:
    case Command::kRebuild:     // it brings its level
    case Command::kRaiseLevel:  // proposed only when all processes know the level to which it raises the cluster
      return kFirstFeatureLevel;
    case Command::kCreateUnsharded:
      return command.create_unsharded().has_options() ? kOptionsLevel : 3;
    case Command::kCreateIndex:
      return LevelOfIndexFormat(command.create_index().index().format());
    case Command::kConfigureCollection:
      return kOptionsLevel;
    case Command::kRenameCollection:
    case Command::kShardCollection:
    case Command::kGiveUpSharding:
    case Command::kDropIndex:
    case Command::kEndIndexBuild:
      return 3;
    case Command::kCreateUser:
    case Command::kUpdateUser:
    case Command::kDropUser:
      return kUsersLevel;
    case Command::kChangeRole:
      return kRolesLevel;
    case Command::kBlockQuery:
    case Command::kUnblockQuery:
      return kVersion02Level;
    case Command::kStartMigration: {
      const Command::StartMigration& start = command.start_migration();
      if (start.job() != 0) return kVersion03Level;
      if (start.pins() || !start.cause().empty()) return kPlacementLevel;
      return start.reversible_ms() != 0 || start.mirror_ms() != 0 ? kWayBackLevel : kFirstFeatureLevel;
    }
    case Command::kWishWayBack:
    case Command::kFreeChunk:
      return kWayBackLevel;
    case Command::kMergeChunks:
    case Command::kPinChunk:
    case Command::kSetZone:
    case Command::kTagShard:
    case Command::kDrainShards:
    case Command::kRemoveShard:
    case Command::kReplaceLostChunk:
    case Command::kNoteFailureDomain:
      return kPlacementLevel;
    case Command::kStartResharding:
      return command.start_resharding().wanted().allow_missing_key() ? kOptionsLevel : kReshardingLevel;
    case Command::kSteerResharding:
    case Command::kAdvanceResharding:
      return kReshardingLevel;
    case Command::kSetWriteGate:
      return kWriteGateLevel;
    case Command::kFoldChunks:
    case Command::kAdvanceGlobalIndex:
    case Command::kConfigureBalancing:
    case Command::kNoteRegions:
    case Command::kChangeVariants:
    case Command::kSwitchLibraries:
      return kVersion02Level;
    case Command::kChangeStep:
    case Command::kStartBatch:
    case Command::kChangeJob:
    case Command::kChangeArchive:
    case Command::kChangeLoss:
      return kVersion03Level;
    case Command::kPauseMigration:
      return kPausedMovesLevel;
    case Command::kAnnounceNode:
    case Command::kChangeNodes:
      return kNodesLevel;
  }
  return kFirstFeatureLevel;
}

}  // namespace terrane::metadata
