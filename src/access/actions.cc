#include "access/actions.h"

#include <array>
#include <string>
#include <utility>

#include "common/strings.h"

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
    {"anyAction", action::kAll},
});

// Roles of a dump may have these.
constexpr std::string_view kIdleActions =
    " allCollectionStats analyze appendOplogNote applicationMessage applyOps auditConfigure "
    "authSchemaUpgrade bypassDefaultMaxTimeMS bypassWriteBlockingMode changeCustomData changeOwnCustomData "
    "changeOwnPassword checkFreeMonitoringStatus checkMetadataConsistency cleanupOrphaned "
    "cleanupStructuredEncryptionData compactStructuredEncryptionData configureQueryAnalyzer "
    "connPoolStats connPoolSync convertToCapped cpuProfiler createSearchIndexes dbCheck dbHash dropConnections "
    "dropSearchIndex exportCollection flushRouterConfig forceUUID fsync getChangeStreamState getClusterParameter "
    "getDatabaseVersion getDefaultRWConcern getParameter getShardMap getShardVersion impersonate importCollection "
    "internal invalidateUserCache issueDirectShardOperations killCursors listCachedAndActiveUsers "
    "listClusterCatalog listSampledQueries listSearchIndexes listSessions logRotate netstat oidReset oidcListKeys "
    "oidcRefreshKeys operationMetrics planCacheIndexFilter planCacheRead planCacheWrite "
    "queryStatsRead queryStatsReadTransformed reIndex replSetGetConfig replSetResizeOplog "
    "resync rotateCertificates runTenantMigration setAuthenticationRestriction setChangeStreamState "
    "setDefaultRWConcern setFreeMonitoring setParameter shardedDataDistribution shardingState shutdown "
    "storageDetails top touch trafficRecord transitionFromDedicatedConfigServer transitionToDedicatedConfigServer "
    "unlock updateSearchIndex useTenant useUUID ";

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
