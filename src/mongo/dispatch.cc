#include "mongo/dispatch.h"

#include <algorithm>

#include "mongo/commands.h"
#include "mongo/variables.h"

namespace terrane::mongo {
namespace {

constexpr unsigned kStable = 1;      // part of version 1 of MongoDB's stable API
constexpr unsigned kReads = 2;       // changes nothing, so it can end when its client has gone
constexpr unsigned kRetryable = 4;   // may have a txnNumber
constexpr unsigned kSequences = 8;   // may have documents beside it
constexpr unsigned kStatement = 16;  // may be a statement of a transaction
constexpr unsigned kSnapshot = 32;   // may read at a snapshot outside of a transaction

struct KnownCommand {
  std::string_view name;
  Task (*run)(Command&);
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
    {"find", Find, kStable | kReads | kStatement | kSnapshot, Kind::kQuery},
    {"insert", Insert, kStable | kRetryable | kSequences | kStatement, Kind::kInsert},
    {"update", Update, kStable | kRetryable | kSequences | kStatement, Kind::kUpdate},
    {"delete", Delete, kStable | kRetryable | kSequences | kStatement, Kind::kDelete},
    {"getMore", GetMore, kStable | kReads | kStatement, Kind::kGetMore},
    {"findAndModify", FindAndModify, kStable | kRetryable | kStatement},
    {"commitTransaction", CommitTransaction, kStable},
    {"abortTransaction", AbortTransaction, kStable},
    {"aggregate", Aggregate, kStable | kReads | kStatement | kSnapshot},
    {"count", Count, kStable | kReads},
    {"distinct", Distinct, kReads | kStatement | kSnapshot},
    {"explain", Explain, kStable | kReads},
    {"killCursors", AtOnce<KillCursors>, kStable | kStatement},
    {"hello", AtOnce<Hello>, kStable | kStatement},
    {"isMaster", AtOnce<Hello>, kStable | kStatement},
    {"ping", Acknowledge, kStable},
    {"create", Create, kStable | kStatement},
    {"drop", Drop, kStable},
    {"dropDatabase", DropDatabase, kStable},
    {"renameCollection", RenameCollection},
    {"listCollections", ListCollections, kStable},
    {"listDatabases", ListDatabases, kStable},
    {"createIndexes", CreateIndexes, kStable},
    {"listIndexes", ListIndexes, kStable},
    {"dropIndexes", DropIndexes, kStable},
    {"dbStats", DbStats},
    {"collStats", CollStats},
    {"enableSharding", AtOnce<EnableSharding>},
    {"shardCollection", ShardCollection},
    {"split", Split},
    {"moveChunk", MoveChunk},
    {"moveCollection", MoveCollection},
    {"listShards", ListShards},
    {"balancerStatus", AtOnce<BalancerStatus>},
    {"startSession", AtOnce<StartSession>},
    {"refreshSessions", Acknowledge, kStable},  // a session that has expired begins again with its next command
    {"endSessions", AtOnce<EndSessions>, kStable},
    {"killSessions", AtOnce<KillSessions>},
    {"killAllSessions", AtOnce<KillAllSessions>},
    {"connectionStatus", AtOnce<ConnectionStatus>},
    {"usersInfo", AtOnce<UsersInfo>},
    {"whatsmyuri", AtOnce<WhatsMyUri>},
    {"buildInfo", AtOnce<BuildInfo>},
    {"hostInfo", AtOnce<HostInfo>},
    {"serverStatus", AtOnce<ServerStatus>},
    {"getParameter", AtOnce<GetParameter>},
    {"getLog", AtOnce<GetLog>},
    {"getCmdLineOpts", AtOnce<GetCmdLineOpts>},
    {"listCommands", AtOnce<ListCommands>},
};

constexpr std::pair<std::string_view, std::string_view> kOldSpellings[] = {
    {"ismaster", "isMaster"},   {"buildinfo", "buildInfo"},         {"dbstats", "dbStats"},
    {"collstats", "collStats"}, {"findandmodify", "findAndModify"}, {"deleteIndexes", "dropIndexes"}};

// MongoDB has these.
constexpr std::string_view kMissingCommands[] = {
    "addShard",        "balancerStart",     "balancerStop",        "bulkWrite",   "collMod",   "compact",
    "convertToCapped", "createRole",        "createSearchIndexes", "createUser",  "dropUser",  "fsync",
    "killOp",          "mapReduce",         "mergeChunks",         "movePrimary", "moveRange", "profile",
    "removeShard",     "reshardCollection", "setParameter",        "updateUser",  "validate"};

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
  if (name == "saslStart" || name == "authenticate") {
    return Error(Code::kMechanismUnavailable,
                 "Terrane has no users; remove name and password from the connection string");
  }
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
  return command.shared.sessions.Advance(command.session, *command.transaction_number, command.began);
}

Task RunWithVariables(Command& command, const KnownCommand& known) {
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(command, command.arguments.Document("let")));
  co_return co_await known.run(command);
}

Task RunAdmitted(Command& command, const KnownCommand* known) {
  command.only_reads = (known->traits & kReads) != 0 || command.transaction != nullptr;
  command.shared.commands[static_cast<size_t>(known->kind)].fetch_add(1, std::memory_order_relaxed);
  command.peer.running_since.store(command.began, std::memory_order_relaxed);
  command.peer.running.store(known->name.data(), std::memory_order_relaxed);
  return command.arguments.Any("let") ? RunWithVariables(command, *known) : known->run(command);
}

// A refused statement ends its transaction like any other that fails.
Task RunAsStatement(Command& command, const KnownCommand* known, absl::Status admitted) {
  const std::function<Task()> statement = [&] { return admitted.ok() ? RunAdmitted(command, known) : Ended(admitted); };
  co_return co_await RunInTransaction(command, statement);
}

}  // namespace

Task Dispatch(Command& command) {
  const KnownCommand* const known = LookUp(command.name);
  absl::Status admitted = Admit(command, known);
  if (command.transaction_id && command.work() == Work::kStatementOfTransaction)
    return RunAsStatement(command, known, std::move(admitted));
  if (!admitted.ok()) return Ended(std::move(admitted));
  if (command.snapshot_time)
    command.Join(command.shared.proxy.transactions->Unlisted({.time = *command.snapshot_time}));
  return RunAdmitted(command, known);
}

std::vector<std::string_view> CommandNames() {
  std::vector<std::string_view> names;
  for (const KnownCommand& known : kKnownCommands) names.push_back(known.name);
  return names;
}

}  // namespace terrane::mongo
