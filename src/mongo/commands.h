// The commands, by their files. Each reads its fields from command.arguments and fills command.reply. Those that return a
// status do not wait for anything.
#pragma once

#include "mongo/command.h"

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
absl::Status StartSession(Command& command);
absl::Status EndSessions(Command& command);
absl::Status KillSessions(Command& command);
absl::Status KillAllSessions(Command& command);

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
Task UsersInfo(Command& command);
// The field `roles`. Mistakes go to the arguments.
access::Roles ReadRoles(Command& command);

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
absl::Status CurrentOp(Command& command);
Task KillOp(Command& command);
// The requests that run at this proxy, as far as the command's user may see them.
Documents RunningOperations(const Command& command);

// session/transaction_commands.cc
// Runs a command with `autocommit: false` when it is its turn in its transaction.
Task RunInTransaction(Command& command, const std::function<Task()>& statement);
Task CommitTransaction(Command& command);
Task AbortTransaction(Command& command);

// monitoring/server_commands.cc
absl::Status BuildInfo(Command& command);
absl::Status HostInfo(Command& command);
absl::Status ServerStatus(Command& command);
absl::Status GetParameter(Command& command);
absl::Status GetDefaultRwConcern(Command& command);
absl::Status GetLog(Command& command);
absl::Status GetCmdLineOpts(Command& command);
absl::Status ListCommands(Command& command);

// catalog/option_commands.cc
Task Create(Command& command);
Task CollMod(Command& command);

// catalog/scan_commands.cc
Task Validate(Command& command);
Task DataSize(Command& command);

// server/hello_command.cc
Task Hello(Command& command);
absl::Status ReplSetGetStatus(Command& command);

}  // namespace terrane::mongo
