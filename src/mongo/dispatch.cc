#include "mongo/dispatch.h"

#include <algorithm>

#include "document/pipeline_target.h"
#include "mongo/commands.h"
#include "mongo/file_md5_command.h"
#include "mongo/rights.h"
#include "mongo/variables.h"
#include "mongo/write_concern.h"

namespace terrane::mongo {
namespace {

namespace action = access::action;

constexpr unsigned kStable = 1;      // part of version 1 of MongoDB's stable API
constexpr unsigned kReads = 2;       // changes nothing, so it can end when its client has gone
constexpr unsigned kRetryable = 4;   // may have a txnNumber
constexpr unsigned kSequences = 8;   // may have documents beside it
constexpr unsigned kStatement = 16;  // may be a statement of a transaction
constexpr unsigned kSnapshot = 32;   // may read at a snapshot outside of a transaction

struct KnownCommand {
  std::string_view name;
  Task (*run)(Command&);
  Right right;
  unsigned traits = 0;
  Kind kind = Kind::kCommand;
};

template <absl::Status (*function)(Command&)>
Task AtOnce(Command& command) {
  co_return function(command);
}

Task Acknowledge(Command&) {
  co_return absl::OkStatus();
}

// The most frequent ones come first.
constexpr KnownCommand kKnownCommands[] = {
    {"find", Find, ReadsData(), kStable | kReads | kStatement | kSnapshot, Kind::kQuery},
    {"insert", Insert, WritesData(action::kInsert), kStable | kRetryable | kSequences | kStatement, Kind::kInsert},
    {"update", Update, WritesData(action::kUpdate), kStable | kRetryable | kSequences | kStatement, Kind::kUpdate},
    {"delete", Delete, WritesData(action::kRemove), kStable | kRetryable | kSequences | kStatement, Kind::kDelete},
    {"getMore", GetMore, ReadsData(Right::Scope::kCursor), kStable | kReads | kStatement, Kind::kGetMore},
    {"findAndModify", FindAndModify, WritesData(action::kUpdate | action::kRemove), kStable | kRetryable | kStatement},
    {"bulkWrite", BulkWrite, WritesData(0), kStable | kRetryable | kSequences | kStatement},
    {"commitTransaction", CommitTransaction, kUser, kStable},
    {"abortTransaction", AbortTransaction, kUser, kStable},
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
    {"refreshSessions", Acknowledge, kUser, kStable},  // a session that has expired begins again with its next command
    {"endSessions", AtOnce<EndSessions>, kEveryone, kStable},
    {"killSessions", AtOnce<KillSessions>, kUser},
    {"killAllSessions", AtOnce<KillAllSessions>, OnCluster(action::kKillAnySession)},
    {"connectionStatus", AtOnce<ConnectionStatus>, kEveryone},
    {"usersInfo", UsersInfo, kUser},
    {"whatsmyuri", AtOnce<WhatsMyUri>, kEveryone},
    {"buildInfo", AtOnce<BuildInfo>, kEveryone},
    {"hostInfo", AtOnce<HostInfo>, OnCluster(action::kHostInfo)},
    {"serverStatus", AtOnce<ServerStatus>, OnCluster(action::kServerStatus)},
    {"replSetGetStatus", AtOnce<ReplSetGetStatus>, OnCluster(action::kReplSetGetStatus)},
    {"getParameter", AtOnce<GetParameter>, kUser},
    {"getDefaultRWConcern", AtOnce<GetDefaultRwConcern>, kUser},
    {"getLog", AtOnce<GetLog>, kUser},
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
    {"currentOp", AtOnce<CurrentOp>, kUser},
    {"killOp", KillOp, kUser},
};

constexpr std::pair<std::string_view, std::string_view> kOldSpellings[] = {
    {"ismaster", "isMaster"},   {"buildinfo", "buildInfo"},         {"dbstats", "dbStats"},
    {"collstats", "collStats"}, {"findandmodify", "findAndModify"}, {"deleteIndexes", "dropIndexes"}};

// MongoDB has these.
constexpr std::string_view kMissingCommands[] = {"commitReshardCollection",
                                                 "configureQueryAnalyzer",
                                                 "convertToCapped",
                                                 "createSearchIndexes",
                                                 "dbHash",
                                                 "fsync",
                                                 "mapReduce",
                                                 "setAllowMigrations",
                                                 "setParameter",
                                                 "top"};

const KnownCommand* LookUp(std::string_view name) {
  for (const KnownCommand& known : kKnownCommands) {
    if (known.name == name) return &known;
  }
  for (const auto& [old, usual] : kOldSpellings) {
    if (old == name) return LookUp(usual);
  }
  return nullptr;
}

absl::Status Unknown(std::string_view name) {
  if (std::find(std::begin(kMissingCommands), std::end(kMissingCommands), name) != std::end(kMissingCommands)) {
    return Error(Code::kCommandNotSupported, "command ", name, " is not supported");
  }
  return Error(Code::kCommandNotFound, "no such command: '", name, "'");
}

absl::Status Admit(Command& command, const KnownCommand* known) {
  TERRANE_RETURN_IF_ERROR(command.request.problem);
  TERRANE_RETURN_IF_ERROR(command.ReadCommonOptions());
  if (known == nullptr) return Unknown(command.name);
  const std::string_view database = command.request.database;
  if (database.empty() || database.find('.') != database.npos) {
    return Error(Code::kInvalidNamespace, "Invalid database name: '", database,
                 "'; it must not be empty or contain a dot");
  }
  if (const std::string_view version = command.arguments.Text("apiVersion"); !version.empty() && version != "1") {
    return Error(Code::kApiVersionError, "apiVersion is '", version, "'; expected '1'");
  }
  if (command.arguments.Flag("apiStrict") && (known->traits & kStable) == 0) {
    return Error(Code::kApiStrictError, "Provided apiStrict:true, but the command ", command.name,
                 " is not in API Version 1");
  }
  if (!command.request.sequences.empty() && (known->traits & kSequences) == 0) {
    return Error(Code::kBadValue, command.name, " needs '", command.request.sequences.front().name,
                 "' in the command, not in a section beside it");
  }
  if (command.transaction_id && command.work() == Work::kStatementOfTransaction &&
      ((known->traits & kStatement) == 0 || database == "config")) {
    return Error(Code::kOperationNotSupportedInTransaction, "Cannot run '", command.name, "' ",
                 database == "config" ? "on the database config " : "", "in a multi-document transaction.");
  }
  if (command.snapshot_time && (known->traits & kSnapshot) == 0) {
    return Error(Code::kInvalidOptions,
                 "readConcern level snapshot is for transactions, find, aggregate and distinct, not for ",
                 command.name);
  }
  if (!command.transaction_number) return absl::OkStatus();
  if ((known->traits & kRetryable) == 0)
    return Error(Code::kInvalidOptions, "txnNumber is for retryable writes, not for ", command.name);
  const Sessions::Arrival arrival{*command.transaction_number, command.began, command.peer.id,
                                  command.shared.proxy.routes->Get()->revision()};
  TERRANE_ASSIGN_OR_RETURN(command.sent_after, command.shared.sessions.Advance(command.session, arrival));
  return absl::OkStatus();
}

Task RunWithVariables(Command& command, const KnownCommand& known) {
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(command, command.arguments.Document("let")));
  co_return co_await known.run(command);
}

Task RunAdmitted(Command& command, const KnownCommand* known) {
  command.only_reads = (known->traits & kReads) != 0 || command.transaction != nullptr;
  command.shared.commands[static_cast<size_t>(known->kind)].fetch_add(1, std::memory_order_relaxed);
  return command.arguments.Any("let") ? RunWithVariables(command, *known) : known->run(command);
}

// A refused statement ends its transaction like any other that fails.
Task RunAsStatement(Command& command, const KnownCommand* known, absl::Status admitted) {
  const std::function<Task()> statement = [&] { return admitted.ok() ? RunAdmitted(command, known) : Ended(admitted); };
  co_return co_await RunInTransaction(command, statement);
}

bool DriversRepeat(Command& command, const KnownCommand& known) {
  if (command.awaits_changes) return command.shared.cursors.IsChangeStream(command.value.AsInt64());
  // In a replica set, drivers send no recovery token. So another proxy could not find the outcome of a commit.
  if (command.work() == Work::kEndOfTransaction) return command.shared.topology.set_name().empty();
  if (command.work() != Work::kOther) return true;
  if (known.run != Aggregate) return known.run == Find || known.run == Count || known.run == Distinct;
  const ValueView stages = command.arguments.Any("pipeline").value_or(ValueView());
  return stages.IsContainer() && !document::WritingStage(stages.AsDocument());
}

Task EnterAndRun(Command& command, const KnownCommand* known, const std::optional<access::Need>& need) {
  absl::Status admitted;
  if (need) {
    // A command with a problem may not be valid BSON. One that waits for changes is neither slow nor a sign of overload.
    const bool limited =
        known != nullptr && known->right.limited && command.request.problem.ok() && !command.awaits_changes;
    command.repeatable = known != nullptr && command.request.problem.ok() && DriversRepeat(command, *known);
    admitted =
        command.Enter(known == nullptr ? "unknown" : known->name, *need, limited, limited && known->right.writes);
    if (absl::IsUnauthenticated(admitted)) return Ended(std::move(admitted));
  }
  admitted.Update(Admit(command, known));
  if (command.transaction_id && command.work() == Work::kStatementOfTransaction)
    return RunAsStatement(command, known, std::move(admitted));
  if (!admitted.ok()) return Ended(std::move(admitted));
  if (command.snapshot_time)
    command.Join(command.shared.proxy.transactions->Unlisted({.time = *command.snapshot_time, .only_reads = true}));
  if (HasStrictWriteConcern(command))
    return RunWithWriteConcern(command, [&command, known] { return RunAdmitted(command, known); });
  return RunAdmitted(command, known);
}

Task RunWhenUsersAreKnown(Command& command, const KnownCommand* known, std::optional<access::Need> need) {
  const absl::Status ready = co_await UntilDone(
      [&](const frames::Done& done) { command.shared.proxy.guard->AwaitReady(command.call(), done); });
  if (!ready.ok()) co_return ready;
  co_return co_await EnterAndRun(command, known, need);
}

}  // namespace

Task Dispatch(Command& command) {
  const KnownCommand* const known = LookUp(command.name);
  command.awaits_changes = known != nullptr && known->run == GetMore && command.request.problem.ok() &&
                           command.value.type() == Type::kInt64 &&
                           command.shared.cursors.AwaitsChanges(command.value.AsInt64());
  command.ReadTimeLimit();
  const std::optional<access::Need> need = NeedOf(command, known == nullptr ? kEveryone : known->right);
  const bool needs_users = need || (known != nullptr && known->right.needs_users);
  if (needs_users && !command.shared.proxy.guard->users().known()) return RunWhenUsersAreKnown(command, known, need);
  return EnterAndRun(command, known, need);
}

std::vector<std::string_view> CommandNames() {
  std::vector<std::string_view> names;
  for (const KnownCommand& known : kKnownCommands) names.push_back(known.name);
  return names;
}

}  // namespace terrane::mongo
