// The roles that every cluster has (docs/operations/security.md). Pure.
#pragma once

#include <span>
#include <string_view>

#include "cluster/access/actions.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {

struct BuiltInRole {
  std::string_view name;
  v1::UserRole::Kind kind;
  // MongoDB's names. Without the first, the role is only for the whole cluster.
  std::string_view in_database;
  std::string_view in_cluster;
  Actions on_database = 0;  // also on each, if the role names none
  Actions on_cluster = 0;   // only if it names none
  Actions on_config = 0;    // likewise, on the database that shows the cluster to MongoDB's tools
  // How MongoDB's role differs, which the users of a database get.
  Actions not_in_mongo = 0;
  Actions only_in_mongo = 0;
};

// MongoDB's role enableSharding, from feature level 20 on. Clusters may have a custom role of that name, which then counts
// instead.
inline constexpr char kShardingRole[] = "enableSharding";
inline constexpr Actions kActionsOfShardingRole = action::kEnableSharding | action::kAnalyzeShardKey |
                                                  action::kMoveCollection | action::kRefineShardKey |
                                                  action::kReshardCollection | action::kUnshardCollection;
inline bool IsShardingRole(const v1::UserRole& role) {
  return role.kind() == v1::UserRole::NAMED && role.name() == kShardingRole;
}

std::span<const BuiltInRole> BuiltInRoles();
// Null: it is a custom role, or an unknown kind.
const BuiltInRole* FindBuiltIn(const v1::UserRole& role);
v1::UserRole RoleOf(const BuiltInRole& role, std::string_view database);

}  // namespace terrane::access
