#include "cluster/access/built_in_roles.h"

#include <array>
#include <string>

namespace terrane::access {
namespace action {
namespace {

constexpr Actions kLooks =
    kListCollections | kListIndexes | kListSearchIndexes | kCollStats | kDbStats | kPlanCacheRead;
constexpr Actions kReads = kFind | kChangeStream | kDbHash | kLooks | kIndexStats;
constexpr Actions kShapes = kCreateCollection | kDropCollection | kDropDatabase | kRenameCollection | kCollMod |
                            kCreateIndex | kDropIndex | kBypassValidation | kConvertToCapped;
constexpr Actions kMaintains =
    kValidate | kCompact | kEnableProfiler | kPlanCacheWrite | kPlanCacheIndexFilter | kReIndex;
constexpr Actions kShards = kEnableSharding | kReshardCollection | kRefineShardKey | kUnshardCollection |
                            kAnalyzeShardKey | kSplitChunk | kSplitVector;
constexpr Actions kManagesUsers = kCreateUser | kDropUser | kChangePassword | kViewUser | kCreateRole | kDropRole |
                                  kGrantRole | kRevokeRole | kViewRole | kChangeCustomData | kSetRestriction;
constexpr Actions kSeesCluster =
    kServerStatus | kListDatabases | kListShards | kHostInfo | kGetCmdLineOpts | kReplSetGetStatus | kGetLog;
constexpr Actions kMonitorsData = kCollStats | kDbStats | kIndexStats | kGetShardVersion | kGetDatabaseVersion;
constexpr Actions kMonitorsCluster =
    kSeesCluster | kInprog | kTop | kConnPoolStats | kListSessions | kGetShardMap | kShardingState | kReplSetGetConfig;
constexpr Actions kPlacesData = kShards | kMoveChunk | kMoveCollection | kClearJumboFlag;
constexpr Actions kSteersBalancer = kReads | kInsert | kUpdate;
constexpr Actions kManagesCluster = kListShards | kReplSetGetStatus | kAddShard | kRemoveShard | kConfigureReplicas |
                                    kStepDown | kSetSetting | kFinishUpgrade | kBlockQueries | kReplSetGetConfig |
                                    kListSessions | kFlushRouterConfig | kSetDefaultRwConcern | kGetClusterParameter |
                                    kCheckMetadataConsistency | kCleanupOrphaned | kApplicationMessage;
constexpr Actions kManagesHosts = kKillOp | kKillAnyCursor | kKillAnySession | kCompact | kShutdown | kSetParameter |
                                  kLogRotate | kFsync | kUnlock | kConnPoolSync | kFlushRouterConfig |
                                  kInvalidateUserCache | kRotateCertificates | kApplicationMessage | kDropConnections;
constexpr Actions kRestores = kInsert | kBypassValidation | kCreateCollection | kDropCollection | kCollMod |
                              kCreateIndex | kListCollections | kManagesUsers | kConvertToCapped;
constexpr Actions kBeyondMongoRead = kIndexStats | (kSeesCluster & ~kListDatabases);

constexpr v1::UserRole::Kind kNamed = v1::UserRole::NAMED;
constexpr auto kBuiltInRoles = std::to_array<BuiltInRole>({
    {"read", v1::UserRole::READ, "read", "readAnyDatabase", kReads, kSeesCluster, 0, kBeyondMongoRead},
    {"readWrite", v1::UserRole::READ_WRITE, "readWrite", "readWriteAnyDatabase", kReads | kWrites | kShapes,
     kSeesCluster, 0, kBeyondMongoRead | kDropDatabase | kCollMod | kBypassValidation},
    {"admin", v1::UserRole::ADMIN, "dbOwner", "root", kReads | kWrites | kShapes | kMaintains | kShards | kBlockWrites,
     kAll, 0, kIndexStats | kShards | kBlockWrites, kManagesUsers},
    {"dbAdmin", kNamed, "dbAdmin", "dbAdminAnyDatabase", kLooks | kShapes | kMaintains, kListDatabases},
    {"userAdmin", kNamed, "userAdmin", "userAdminAnyDatabase", kManagesUsers, kListDatabases | kInvalidateUserCache},
    {"clusterMonitor", kNamed, "", "clusterMonitor", kMonitorsData, kMonitorsCluster, kReads},
    {"clusterManager", kNamed, "", "clusterManager", kPlacesData, kManagesCluster, kSteersBalancer},
    {"hostManager", kNamed, "", "hostManager", 0, kManagesHosts},
    {"clusterAdmin", kNamed, "", "clusterAdmin", kMonitorsData | kPlacesData | kDropDatabase,
     kMonitorsCluster | kManagesCluster | kManagesHosts, kSteersBalancer},
    {"backup", kNamed, "", "backup",
     kFind | kChangeStream | kListCollections | kListIndexes | kListSearchIndexes | kCollStats | kViewUser | kViewRole,
     kServerStatus | kListDatabases | kListShards | kBackUp},
    {"restore", kNamed, "", "restore", kRestores},
});

}  // namespace
}  // namespace action

std::span<const BuiltInRole> BuiltInRoles() {
  return action::kBuiltInRoles;
}

const BuiltInRole* FindBuiltIn(const v1::UserRole& role) {
  for (const BuiltInRole& known : BuiltInRoles()) {
    if (known.kind == role.kind() && (known.kind != v1::UserRole::NAMED || known.name == role.name())) return &known;
  }
  return nullptr;
}

v1::UserRole RoleOf(const BuiltInRole& role, std::string_view database) {
  v1::UserRole made;
  made.set_kind(role.kind);
  made.set_database(std::string(database));
  if (role.kind == v1::UserRole::NAMED) made.set_name(std::string(role.name));
  return made;
}

}  // namespace terrane::access
