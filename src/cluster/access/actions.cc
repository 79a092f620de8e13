#include "cluster/access/actions.h"

#include <array>
#include <string>
#include <utility>

#include "common/base/strings.h"

namespace terrane::access {
namespace {

constexpr auto kActionNames = std::to_array<std::pair<std::string_view, Actions>>({
    {"find", action::kFind},
    {"insert", action::kInsert},
    {"update", action::kUpdate},
    {"remove", action::kRemove},
    {"changeStream", action::kChangeStream},
    {"bypassDocumentValidation", action::kBypassValidation},
    {"createCollection", action::kCreateCollection},
    {"dropCollection", action::kDropCollection},
    {"dropDatabase", action::kDropDatabase},
    {"renameCollectionSameDB", action::kRenameCollection},
    {"collMod", action::kCollMod},
    {"createIndex", action::kCreateIndex},
    {"dropIndex", action::kDropIndex},
    {"listCollections", action::kListCollections},
    {"listIndexes", action::kListIndexes},
    {"collStats", action::kCollStats},
    {"dbStats", action::kDbStats},
    {"indexStats", action::kIndexStats},
    {"validate", action::kValidate},
    {"enableProfiler", action::kEnableProfiler},
    {"reshardCollection", action::kReshardCollection},
    {"createUser", action::kCreateUser},
    {"dropUser", action::kDropUser},
    {"changePassword", action::kChangePassword},
    {"viewUser", action::kViewUser},
    {"createRole", action::kCreateRole},
    {"dropRole", action::kDropRole},
    {"grantRole", action::kGrantRole},
    {"revokeRole", action::kRevokeRole},
    {"viewRole", action::kViewRole},
    {"compact", action::kCompact},
    {"enableSharding", action::kEnableSharding},
    {"splitChunk", action::kSplitChunk},
    {"moveChunk", action::kMoveChunk},
    {"moveCollection", action::kMoveCollection},
    {"refineCollectionShardKey", action::kRefineShardKey},
    {"unshardCollection", action::kUnshardCollection},
    {"analyzeShardKey", action::kAnalyzeShardKey},
    {"splitVector", action::kSplitVector},
    {"clearJumboFlag", action::kClearJumboFlag},
    {"setUserWriteBlockMode", action::kBlockWrites},
    {"serverStatus", action::kServerStatus},
    {"listDatabases", action::kListDatabases},
    {"listShards", action::kListShards},
    {"hostInfo", action::kHostInfo},
    {"getCmdLineOpts", action::kGetCmdLineOpts},
    {"replSetGetStatus", action::kReplSetGetStatus},
    {"getLog", action::kGetLog},
    {"inprog", action::kInprog},
    {"killop", action::kKillOp},
    {"killAnyCursor", action::kKillAnyCursor},
    {"killAnySession", action::kKillAnySession},
    {"addShard", action::kAddShard},
    {"removeShard", action::kRemoveShard},
    {"replSetConfigure", action::kConfigureReplicas},
    {"replSetStateChange", action::kStepDown},
    {"setClusterParameter", action::kSetSetting},
    {"setFeatureCompatibilityVersion", action::kFinishUpgrade},
    {"readBackupFile", action::kBackUp},
    {"querySettings", action::kBlockQueries},
    {"dbHash", action::kDbHash},
    {"planCacheRead", action::kPlanCacheRead},
    {"planCacheWrite", action::kPlanCacheWrite},
    {"planCacheIndexFilter", action::kPlanCacheIndexFilter},
    {"convertToCapped", action::kConvertToCapped},
    {"reIndex", action::kReIndex},
    {"listSearchIndexes", action::kListSearchIndexes},
    {"getShardVersion", action::kGetShardVersion},
    {"getDatabaseVersion", action::kGetDatabaseVersion},
    {"setAuthenticationRestriction", action::kSetRestriction},
    {"changeCustomData", action::kChangeCustomData},
    {"changeOwnPassword", action::kChangeOwnPassword},
    {"changeOwnCustomData", action::kChangeOwnCustomData},
    {"checkMetadataConsistency", action::kCheckMetadataConsistency},
    {"top", action::kTop},
    {"shutdown", action::kShutdown},
    {"setParameter", action::kSetParameter},
    {"logRotate", action::kLogRotate},
    {"fsync", action::kFsync},
    {"unlock", action::kUnlock},
    {"connPoolStats", action::kConnPoolStats},
    {"connPoolSync", action::kConnPoolSync},
    {"listSessions", action::kListSessions},
    {"getShardMap", action::kGetShardMap},
    {"shardingState", action::kShardingState},
    {"flushRouterConfig", action::kFlushRouterConfig},
    {"setDefaultRWConcern", action::kSetDefaultRwConcern},
    {"getClusterParameter", action::kGetClusterParameter},
    {"replSetGetConfig", action::kReplSetGetConfig},
    {"invalidateUserCache", action::kInvalidateUserCache},
    {"rotateCertificates", action::kRotateCertificates},
    {"applicationMessage", action::kApplicationMessage},
    {"dropConnections", action::kDropConnections},
    {"cleanupOrphaned", action::kCleanupOrphaned},
    {"anyAction", action::kAll},
});

// Roles of a dump may have these.
constexpr std::string_view kIdleActions =
    " allCollectionStats analyze appendOplogNote applyOps auditConfigure authSchemaUpgrade bypassDefaultMaxTimeMS "
    "bypassWriteBlockingMode checkFreeMonitoringStatus cleanupStructuredEncryptionData "
    "compactStructuredEncryptionData configureQueryAnalyzer cpuProfiler createSearchIndexes dbCheck dropSearchIndex "
    "exportCollection forceUUID getChangeStreamState getDefaultRWConcern getParameter impersonate importCollection "
    "internal issueDirectShardOperations killCursors listCachedAndActiveUsers listClusterCatalog listSampledQueries "
    "netstat oidReset oidcListKeys oidcRefreshKeys operationMetrics queryStatsRead queryStatsReadTransformed "
    "replSetResizeOplog resync runTenantMigration setChangeStreamState "
    "setFreeMonitoring shardedDataDistribution storageDetails touch trafficRecord "
    "transitionFromDedicatedConfigServer transitionToDedicatedConfigServer updateSearchIndex useTenant useUUID ";

}  // namespace

std::optional<Actions> ActionNamed(std::string_view name) {
  for (const auto& [known, actions] : kActionNames) {
    if (known == name) return actions;
  }
  const bool is_idle =
      name.find(' ') == std::string_view::npos && kIdleActions.find(StrCat(" ", name, " ")) != std::string_view::npos;
  return is_idle ? std::optional<Actions>(0) : std::nullopt;
}

std::vector<std::string_view> NamesOf(Actions actions) {
  std::vector<std::string_view> names;
  for (const auto& [name, known] : kActionNames) {
    if ((actions & known) == known) names.push_back(name);
  }
  return names;
}

}  // namespace terrane::access
