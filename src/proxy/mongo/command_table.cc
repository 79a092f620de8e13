#include "proxy/mongo/command_table.h"

#include "proxy/mongo/audited.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/file_md5_command.h"

namespace terrane::mongo {
namespace {

namespace action = access::action;

template <absl::Status (*function)(Command&)>
Task AtOnce(Command& command) {
  co_return function(command);
}

Task Acknowledge(Command&) {
  co_return absl::OkStatus();
}

Task AuditedFsync(Command& command) {
  const bool locks = command.arguments.IsSet("lock");
  return locks ? Audited<Fsync, access::Effect::kEachTime>(command) : Fsync(command);
}

// The most frequent ones come first.
constexpr KnownCommand kKnownCommands[] = {
    {"find", Find, ReadsData(), kStable | kReads | kStatement | kSnapshot, Kind::kQuery},
    {"insert", Insert, WritesData(action::kInsert), kStable | kRetryable | kSequences | kStatement, Kind::kInsert},
    {"update", Update, WritesData(action::kUpdate), kStable | kRetryable | kSequences | kStatement, Kind::kUpdate},
    {"delete", Delete, WritesData(action::kRemove), kStable | kRetryable | kSequences | kStatement, Kind::kDelete},
    {"getMore", GetMore, ReadsData(Right::Scope::kCursor), kStable | kReads | kStatement, Kind::kGetMore},
    {"findAndModify", FindAndModify, WritesData(action::kUpdate | action::kRemove), kStable | kRetryable | kStatement},
    {"bulkWrite", BulkWrite, WritesData(0), kStable | kRetryable | kSequences | kStatement | kOfAdmin},
    {"commitTransaction", CommitTransaction, kUser, kStable | kOfAdmin},
    {"abortTransaction", AbortTransaction, kUser, kStable | kOfAdmin},
    {"aggregate", Aggregate, ReadsData(Right::Scope::kPipeline), kStable | kReads | kStatement | kSnapshot},
    {"count", Count, ReadsData(), kStable | kReads},
    {"distinct", Distinct, ReadsData(), kReads | kStatement | kSnapshot},
    {"explain", Explain, ReadsData(Right::Scope::kExplained), kStable | kReads},
    {"killCursors", AtOnce<KillCursors>, kUser, kStable | kStatement},
    {"hello", Hello, kEveryone, kStable | kStatement},
    {"isMaster", Hello, kEveryone, kStable | kStatement},
    {"ping", Acknowledge, kEveryone, kStable},
    {"create", Create, OnCollection(action::kCreateCollection | action::kInsert), kStable | kStatement},
    {"drop", Drop, OnCollection(action::kDropCollection), kStable},
    {"dropDatabase", DropDatabase, OnDatabase(action::kDropDatabase), kStable},
    {"renameCollection", RenameCollection, OnNamed(action::kRenameCollection | action::kDropCollection)},
    {"listCollections", ListCollections, kUser, kStable},
    {"listDatabases", ListDatabases, kUser, kStable},
    {"createIndexes", CreateIndexes, OnCollection(action::kCreateIndex), kStable | kStatement},
    {"listIndexes", ListIndexes, OnCollection(action::kListIndexes), kStable},
    {"dropIndexes", DropIndexes, OnCollection(action::kDropIndex), kStable},
    {"applyOps", ApplyOps, kUser},
    {"dbStats", DbStats, OnDatabase(action::kDbStats)},
    {"collStats", CollStats, OnCollection(action::kCollStats)},
    {"compact", Compact, OnCollection(action::kCompact)},
    {"collMod", CollMod, OnCollection(action::kCollMod), kStable},
    {"validate", Validate, OnCollection(action::kValidate), kReads},
    {"dataSize", DataSize, OnNamed(action::kFind), kReads},
    {"filemd5", FileMd5, kUser, kReads},  // it checks the right to read the chunks
    {"dbHash", DbHash, OnDatabase(action::kDbHash), kReads | kSnapshot},
    {"validateDBMetadata", ValidateDbMetadata, kUser, kReads},  // its fields say what it needs
    {"convertToCapped", ConvertToCapped, OnCollection(action::kConvertToCapped)},
    {"cloneCollectionAsCapped", CloneCollectionAsCapped, OnCollection(action::kFind)},
    {"reIndex", ReIndex, OnCollection(action::kReIndex)},
    {"planCacheClear", UseEmptyPlanCache, OnCollection(action::kPlanCacheWrite)},
    {"planCacheClearFilters", UseEmptyPlanCache, OnCollection(action::kPlanCacheIndexFilter)},
    {"planCacheListFilters", UseEmptyPlanCache, OnCollection(action::kPlanCacheIndexFilter)},
    {"isdbgrid", AtOnce<IsDbGrid>, kEveryone},
    {"shardingState", AtOnce<ShardingState>, OnCluster(action::kShardingState)},
    {"flushRouterConfig", FlushRouterConfig, OnCluster(action::kFlushRouterConfig)},
    {"getShardMap", GetShardMap, OnCluster(action::kGetShardMap)},
    {"getShardVersion", GetShardVersion, OnNamed(action::kGetShardVersion)},
    {"checkMetadataConsistency", CheckMetadataConsistency, kUser, kReads},  // it checks the right for its scope
    {"enableSharding", EnableSharding, OnNamed(action::kEnableSharding)},
    {"shardCollection", ShardCollection, OnNamed(action::kEnableSharding)},
    {"reshardCollection", ReshardCollection, OnNamed(action::kReshardCollection)},
    {"abortReshardCollection", AbortReshardCollection, OnNamed(action::kReshardCollection)},
    {"split", Split, OnNamed(action::kSplitChunk)},
    {"moveChunk", MoveChunk, OnNamed(action::kMoveChunk)},
    {"moveCollection", MoveCollection, OnNamed(action::kMoveCollection)},
    {"abortMoveCollection", AbortMoveOrUnshard, OnNamed(action::kMoveCollection)},
    {"unshardCollection", UnshardCollection, OnNamed(action::kUnshardCollection)},
    {"abortUnshardCollection", AbortMoveOrUnshard, OnNamed(action::kUnshardCollection)},
    {"refineCollectionShardKey", RefineCollectionShardKey, OnNamed(action::kRefineShardKey)},
    {"analyzeShardKey", AnalyzeShardKey, OnNamed(action::kAnalyzeShardKey), kReads},
    {"splitVector", SplitVector, OnNamed(action::kSplitVector), kReads},
    {"moveRange", MoveRange, OnNamed(action::kMoveChunk)},
    {"movePrimary", MovePrimary, OnNamed(action::kMoveChunk)},
    {"mergeChunks", MergeChunks, OnNamed(action::kSplitChunk)},
    {"mergeAllChunksOnShard", MergeAllChunksOnShard, OnNamed(action::kSplitChunk)},
    {"clearJumboFlag", ClearJumboFlag, OnNamed(action::kClearJumboFlag)},
    {"configureCollectionBalancing", ConfigureCollectionBalancing, OnNamed(action::kMoveChunk)},
    {"balancerCollectionStatus", BalancerCollectionStatus, OnNamed(action::kEnableSharding)},
    {"addShardToZone", ChangeZonesOfShard, OnCluster(action::kEnableSharding)},
    {"removeShardFromZone", ChangeZonesOfShard, OnCluster(action::kEnableSharding)},
    {"updateZoneKeyRange", UpdateZoneKeyRange, OnCluster(action::kEnableSharding)},
    {"addShard", AddShard, OnCluster(action::kAddShard)},
    {"removeShard", RemoveShard, OnCluster(action::kRemoveShard)},
    {"listShards", ListShards, OnCluster(action::kListShards)},
    {"balancerStatus", BalancerStatus, OnCluster(action::kServerStatus | action::kListShards)},
    {"balancerStart", SwitchBalancer, OnCluster(action::kSetSetting)},
    {"balancerStop", SwitchBalancer, OnCluster(action::kSetSetting)},
    {"startSession", AtOnce<StartSession>, kUser},
    {"refreshSessions", AtOnce<RefreshSessions>, kUser, kStable},
    {"endSessions", AtOnce<EndSessions>, kEveryone, kStable},
    {"killSessions", KillSessions, kUser},
    {"killAllSessions", KillSessions, OnCluster(action::kKillAnySession)},
    {"killAllSessionsByPattern", KillSessions, OnCluster(action::kKillAnySession)},
    {"connectionStatus", AtOnce<ConnectionStatus>, kEveryone},
    {"usersInfo", UsersInfo, kUser},
    {"getnonce", AtOnce<GetNonce>, kEveryone},
    {"whatsmyuri", AtOnce<WhatsMyUri>, kEveryone},
    {"buildInfo", AtOnce<BuildInfo>, kEveryone},
    {"hostInfo", AtOnce<HostInfo>, OnCluster(action::kHostInfo)},
    {"serverStatus", AtOnce<ServerStatus>, OnCluster(action::kServerStatus)},
    {"replSetGetConfig", AtOnce<ReplSetGetConfig>, OnCluster(action::kReplSetGetConfig)},
    {"replSetReconfig", Audited<AtOnce<ReplSetReconfig>>, OnCluster(action::kConfigureReplicas), kOfAdmin},
    {"replSetStepDown", Audited<ReplSetStepDown, access::Effect::kEachTime>, OnCluster(action::kStepDown), kOfAdmin},
    {"replSetFreeze", Audited<AtOnce<ReplSetFreeze>>, OnCluster(action::kStepDown), kOfAdmin},
    {"replSetGetStatus", AtOnce<ReplSetGetStatus>, OnCluster(action::kReplSetGetStatus)},
    {"getParameter", AtOnce<GetParameter>, kUser},
    {"terraneCheck", TerraneCheck, kUser},
    {"getDefaultRWConcern", AtOnce<GetDefaultRwConcern>, kUser, kOfAdmin},
    {"setDefaultRWConcern", SetDefaultRwConcern, OnCluster(action::kSetDefaultRwConcern), kOfAdmin},
    {"setFeatureCompatibilityVersion", SetFeatureCompatibilityVersion, OnCluster(action::kFinishUpgrade), kOfAdmin},
    {"fsync", AuditedFsync, OnCluster(action::kFsync), kOfAdmin},
    {"fsyncUnlock", Audited<FsyncUnlock, access::Effect::kEachTime>, OnCluster(action::kUnlock), kOfAdmin},
    {"getLog", AtOnce<GetLog>, kUser},
    {"replSetInitiate", Audited<ReplSetInitiate>, OnCluster(action::kConfigureReplicas), kOfAdmin},
    {"shutdown", Audited<AtOnce<Shutdown>>, OnCluster(action::kShutdown), kOfAdmin},
    {"getCmdLineOpts", AtOnce<GetCmdLineOpts>, OnCluster(action::kGetCmdLineOpts)},
    {"listCommands", AtOnce<ListCommands>, kUser},
    {"saslStart", AtOnce<SaslStart>, kLogsIn, kStable},
    {"saslContinue", AtOnce<SaslContinue>, kLogsIn, kStable},
    {"authenticate", AtOnce<Authenticate>, kLogsIn, kStable},
    {"logout", AtOnce<Logout>, kEveryone},
    // CallAdmin checks what these change.
    {"createUser", CreateUser, kUser},
    {"updateUser", UpdateUser, kUser},
    {"grantRolesToUser", GrantRolesToUser, kUser},
    {"revokeRolesFromUser", RevokeRolesFromUser, kUser},
    {"dropUser", DropUser, kUser},
    {"dropAllUsersFromDatabase", DropAllUsers, OnDatabase(action::kDropUser)},
    {"invalidateUserCache", InvalidateUserCache, OnCluster(action::kInvalidateUserCache)},
    {"createRole", CreateRole, kUser},
    {"updateRole", UpdateRole, kUser},
    {"dropRole", DropRole, kUser},
    {"grantPrivilegesToRole", GrantToRole, kUser},
    {"grantRolesToRole", GrantToRole, kUser},
    {"revokePrivilegesFromRole", RevokeFromRole, kUser},
    {"revokeRolesFromRole", RevokeFromRole, kUser},
    {"dropAllRolesFromDatabase", DropAllRoles, OnDatabase(action::kDropRole)},
    {"rolesInfo", RolesInfo, kUser},
    {"_mergeAuthzCollections", MergeUsersAndRoles, OnCluster(action::kCreateUser)},
    {"profile", AtOnce<Profile>, OnDatabase(action::kEnableProfiler | action::kInprog)},
    {"currentOp", CurrentOp, kUser},
    {"killOp", KillOp, kUser},
    {"top", Top, OnCluster(action::kTop), kOfAdmin},
    {"connPoolStats", ConnPoolStats, OnCluster(action::kConnPoolStats)},
    {"getDiagnosticData", AtOnce<GetDiagnosticData>, OnCluster(action::kServerStatus), kOfAdmin},
    {"setParameter", AtOnce<SetParameter>, OnCluster(action::kSetParameter), kOfAdmin},
    {"logRotate", Audited<LogRotate>, OnCluster(action::kLogRotate), kOfAdmin},
};

constexpr std::pair<std::string_view, std::string_view> kOldSpellings[] = {
    {"ismaster", "isMaster"},   {"buildinfo", "buildInfo"},         {"dbstats", "dbStats"},
    {"collstats", "collStats"}, {"findandmodify", "findAndModify"}, {"deleteIndexes", "dropIndexes"}};

}  // namespace

const KnownCommand* LookUp(std::string_view name) {
  for (const KnownCommand& known : kKnownCommands) {
    if (known.name == name) return &known;
  }
  for (const auto& [old, usual] : kOldSpellings) {
    if (old == name) return LookUp(usual);
  }
  return nullptr;
}

std::vector<std::string_view> CommandNames() {
  std::vector<std::string_view> names;
  for (const KnownCommand& known : kKnownCommands) names.push_back(known.name);
  return names;
}

absl::Status ListCommands(Command& command) {
  Builder commands;
  for (const KnownCommand& known : kKnownCommands) {
    ArrayBuilder versions;
    if ((known.traits & kStable) != 0) versions.Add("1");
    Builder entry = Object("help", "").Append("requiresAuth", known.right.scope != Right::Scope::kFree);
    entry.Append("secondaryOk", true).Append("adminOnly", (known.traits & kOfAdmin) != 0);
    commands.Append(known.name, entry.Append("apiVersions", versions).Append("deprecatedApiVersions", ArrayBuilder()));
  }
  command.reply.Append("commands", commands);
  return absl::OkStatus();
}

}  // namespace terrane::mongo
