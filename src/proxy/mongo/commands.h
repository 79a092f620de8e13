// The commands, by their files. Each reads its fields from command.arguments and fills command.reply. Those that return a
// status do not wait for anything.
#pragma once

#include "proxy/mongo/command.h"

namespace terrane::mongo {

// read/read_commands.cc
Task Find(Command& command);
Task GetMore(Command& command);
absl::Status KillCursors(Command& command);
Task Count(Command& command);
Task Distinct(Command& command);

// read/aggregate_command.cc, read/explain_command.cc
Task Aggregate(Command& command);
Task Explain(Command& command);

// write/write_commands.cc
Task Insert(Command& command);
Task Update(Command& command);
Task Delete(Command& command);
Task FindAndModify(Command& command);

// write/bulk_write_command.cc
Task BulkWrite(Command& command);
Task ApplyOps(Command& command);

// catalog/collection_commands.cc
Task Drop(Command& command);
Task DropDatabase(Command& command);
Task RenameCollection(Command& command);
Task ListCollections(Command& command);

// catalog/index_commands.cc
Task CreateIndexes(Command& command);
Task ListIndexes(Command& command);
Task DropIndexes(Command& command);
// For command.collection, which exists. Ends when the index is ready, and leaves the answer as it is.
Task BuildIndex(Command& command, const v1::Index& index);

// catalog/size_commands.cc
Task ListDatabases(Command& command);
Task DbStats(Command& command);
Task CollStats(Command& command);
Task Compact(Command& command);

// sharding/key_commands.cc
Task ShardCollection(Command& command);
Task ReshardCollection(Command& command);
Task AbortReshardCollection(Command& command);
Task RefineCollectionShardKey(Command& command);

// sharding/chunk_commands.cc
Task Split(Command& command);
Task MoveChunk(Command& command);
Task MoveRange(Command& command);
Task MergeChunks(Command& command);
Task MergeAllChunksOnShard(Command& command);
Task ClearJumboFlag(Command& command);

// sharding/unsharded_commands.cc
Task MoveCollection(Command& command);
Task UnshardCollection(Command& command);
Task AbortMoveOrUnshard(Command& command);
Task MovePrimary(Command& command);
Task EnableSharding(Command& command);

// sharding/shard_commands.cc
Task ListShards(Command& command);
Task AddShard(Command& command);
Task RemoveShard(Command& command);

// sharding/zone_commands.cc
Task ChangeZonesOfShard(Command& command);
Task UpdateZoneKeyRange(Command& command);

// sharding/balancer_commands.cc
Task BalancerStatus(Command& command);
Task SwitchBalancer(Command& command);
Task ConfigureCollectionBalancing(Command& command);
Task BalancerCollectionStatus(Command& command);

// sharding/analyze_key_command.cc, sharding/split_vector_command.cc
Task AnalyzeShardKey(Command& command);
Task SplitVector(Command& command);

// session/session_commands.cc
absl::Status WhatsMyUri(Command& command);
absl::Status GetNonce(Command& command);
absl::Status StartSession(Command& command);
absl::Status EndSessions(Command& command);
absl::Status RefreshSessions(Command& command);
// Also killAllSessions and killAllSessionsByPattern.
Task KillSessions(Command& command);
Task ReportSessions(Command& command, const Field& stage, Documents* documents);

// users/login_commands.cc
absl::Status SaslStart(Command& command);
absl::Status SaslContinue(Command& command);
absl::Status Authenticate(Command& command);
absl::Status Logout(Command& command);
absl::Status ConnectionStatus(Command& command);

// users/user_commands.cc
Task CreateUser(Command& command);
Task UpdateUser(Command& command);
Task GrantRolesToUser(Command& command);
Task RevokeRolesFromUser(Command& command);
Task DropUser(Command& command);
Task DropAllUsers(Command& command);
Task InvalidateUserCache(Command& command);
// The field `roles`. Mistakes go to the arguments.
access::Roles ReadRoles(Command& command);

// users/user_lookup.cc
Task UsersInfo(Command& command);

// users/role_commands.cc
Task CreateRole(Command& command);
Task UpdateRole(Command& command);
Task DropRole(Command& command);
Task DropAllRoles(Command& command);
Task GrantToRole(Command& command);
Task RevokeFromRole(Command& command);
Task RolesInfo(Command& command);

// users/merge_users_command.cc
Task MergeUsersAndRoles(Command& command);

// monitoring/profile_command.cc
absl::Status Profile(Command& command);

// monitoring/operation_commands.cc
Task CurrentOp(Command& command);
Task KillOp(Command& command);
Task ReportOperations(Command& command, std::string_view options, Documents* documents);

// monitoring/status_commands.cc
absl::Status ServerStatus(Command& command);
absl::Status GetDiagnosticData(Command& command);
Task ConnPoolStats(Command& command);

// monitoring/top_command.cc, monitoring/collection_stats.cc
Task Top(Command& command);
Task ReportCollection(Command& command, std::string_view options, Documents* documents);

// monitoring/parameters.cc
absl::Status GetParameter(Command& command);
absl::Status SetParameter(Command& command);

// monitoring/log_commands.cc
absl::Status GetLog(Command& command);
Task LogRotate(Command& command);

// session/transaction_commands.cc
// Runs a command with `autocommit: false` when it is its turn in its transaction.
Task RunInTransaction(Command& command, const std::function<Task()>& statement);
Task CommitTransaction(Command& command);
Task AbortTransaction(Command& command);

// monitoring/server_commands.cc
absl::Status BuildInfo(Command& command);
absl::Status HostInfo(Command& command);
absl::Status GetCmdLineOpts(Command& command);
Task ReplSetInitiate(Command& command);
absl::Status Shutdown(Command& command);

// catalog/option_commands.cc
Task Create(Command& command);
Task CollMod(Command& command);

// catalog/scan_commands.cc
Task Validate(Command& command);
Task DataSize(Command& command);

// server/hello_command.cc
Task Hello(Command& command);

// server/replica_set_commands.cc
absl::Status ReplSetGetStatus(Command& command);
absl::Status ReplSetGetConfig(Command& command);
absl::Status ReplSetReconfig(Command& command);
Task ReplSetStepDown(Command& command);
absl::Status ReplSetFreeze(Command& command);

// server/default_concerns.cc, server/write_lock.cc
absl::Status GetDefaultRwConcern(Command& command);
Task SetDefaultRwConcern(Command& command);
Task Fsync(Command& command);
Task FsyncUnlock(Command& command);

// sharding/router_commands.cc
absl::Status IsDbGrid(Command& command);
absl::Status ShardingState(Command& command);
Task FlushRouterConfig(Command& command);
Task GetShardMap(Command& command);
Task GetShardVersion(Command& command);
Task CheckMetadataConsistency(Command& command);

// upkeep/
Task CloneCollectionAsCapped(Command& command);
Task ConvertToCapped(Command& command);
Task DbHash(Command& command);
Task ReIndex(Command& command);
Task UseEmptyPlanCache(Command& command);
Task SetFeatureCompatibilityVersion(Command& command);
Task ValidateDbMetadata(Command& command);

// command_table.cc
absl::Status ListCommands(Command& command);

// rehearsal/check_command.cc
Task TerraneCheck(Command& command);

}  // namespace terrane::mongo
