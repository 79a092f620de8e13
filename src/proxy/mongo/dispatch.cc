#include "proxy/mongo/dispatch.h"

#include <algorithm>

#include "cluster/access/needs.h"
#include "common/limits/feature_level.h"
#include "document/pipeline_target.h"
#include "net/rpc/status.h"
#include "proxy/mongo/command_table.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/counting.h"
#include "proxy/mongo/outages.h"
#include "proxy/mongo/protocol/cluster_time.h"
#include "proxy/mongo/rights.h"
#include "proxy/mongo/server/default_concerns.h"
#include "proxy/mongo/server/refusals.h"
#include "proxy/mongo/server/write_lock.h"
#include "proxy/mongo/variables.h"
#include "proxy/mongo/write/write_concern.h"

namespace terrane::mongo {
namespace {

absl::Status AdmitAsStatement(const Command& command, const KnownCommand& known) {
  const bool is_on_config = command.request.database == "config";
  if ((known.traits & kStatement) != 0 && !is_on_config) return absl::OkStatus();
  return Error(Code::kOperationNotSupportedInTransaction, "Cannot run '", command.name, "' ",
               is_on_config ? "on the database config " : "", "in a multi-document transaction.");
}

// A refusal changes nothing, so this only checks.
absl::Status Admit(Command& command, const KnownCommand* known) {
  TERRANE_RETURN_IF_ERROR(command.request.problem);
  TERRANE_RETURN_IF_ERROR(command.ReadCommonOptions());
  if (known == nullptr) return RefusalOfCommand(command.name);
  const std::string_view database = command.request.database;
  if (database.empty() || database.find('.') != database.npos) {
    return Error(Code::kInvalidNamespace, "Invalid database name: '", database,
                 "'; it must not be empty or contain a dot");
  }
  if ((known->traits & kOfAdmin) != 0 && database != "admin")
    return Error(Code::kUnauthorized, command.name, " may only be run against the admin database");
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
  if (command.transaction_id && command.work() == Work::kStatementOfTransaction)
    TERRANE_RETURN_IF_ERROR(AdmitAsStatement(command, *known));
  if (command.snapshot_time && (known->traits & kSnapshot) == 0) {
    return Error(Code::kInvalidOptions,
                 "readConcern level snapshot is for transactions, find, aggregate and distinct, not for ",
                 command.name);
  }
  if (command.transaction_number && (known->traits & kRetryable) == 0)
    return Error(Code::kInvalidOptions, "txnNumber is for retryable writes, not for ", command.name);
  return absl::OkStatus();
}

Task RunWithVariables(Command& command, const KnownCommand& known) {
  TERRANE_CO_RETURN_IF_ERROR(co_await ComputeVariables(command, command.arguments.Document("let")));
  co_return co_await known.run(command);
}

Task RunAdmitted(Command& command, const KnownCommand* known) {
  command.only_reads = (known->traits & kReads) != 0 || command.transaction != nullptr;
  CountBegin(command, known->right);
  return HasVariables(command) ? RunWithVariables(command, *known) : known->run(command);
}

Task RunAsStatement(Command& command, const KnownCommand* known, absl::Status mistake) {
  const std::function<Task()> statement = [&] { return mistake.ok() ? RunAdmitted(command, known) : Ended(mistake); };
  co_return co_await RunInTransaction(command, statement);
}

bool CommandChangesData(Command& command, const KnownCommand& known) {
  if (known.run != Aggregate) {
    return known.right.writes || access::ChangesData(known.right.actions) || known.run == CommitTransaction ||
           known.run == CloneCollectionAsCapped || known.run == ShardCollection || known.run == ReshardCollection ||
           known.run == RefineCollectionShardKey || known.run == UnshardCollection || known.run == MoveCollection;
  }
  const ValueView stages = command.arguments.Any("pipeline").value_or(ValueView());
  return stages.IsContainer() && document::WritingStage(stages.AsDocument()).has_value();
}

bool DriversRepeat(Command& command, const KnownCommand& known) {
  if (command.awaits_changes) return command.shared.cursors.IsChangeStream(command.value.AsInt64());
  // In a replica set, drivers send no recovery token, which another proxy needs below that level.
  if (command.work() == Work::kEndOfTransaction) {
    return command.shared.topology.set_name().empty() ||
           command.shared.proxy.routes->Get()->feature_level() >= kVersion03Level;
  }
  if (command.work() != Work::kOther) return true;
  if (known.run != Aggregate) return known.run == Find || known.run == Count || known.run == Distinct;
  return !CommandChangesData(command, known);
}

// As in MongoDB, a blocked statement counts as one that has failed. A write may meet its block only while it runs.
void EndTransactionOf(Command& command) {
  if (command.work() != Work::kStatementOfTransaction) return;
  const absl::StatusOr<access::SharedAccount> account =
      command.shared.proxy.guard->users().Identify(&command.peer.origin);
  if (!account.ok()) return;
  const absl::StatusOr<std::string> session = SessionOf(command.arguments.Document("lsid"), (*account)->user.name());
  if (session.ok()) command.shared.proxy.transactions->EndSessions(*session);
}

// `waited`: how its wait for the lock on writes has ended.
Task EnterAndRun(Command& command, const KnownCommand* known, const std::optional<access::Need>& need,
                 const v1::RequestSettings& settings, const absl::Status& waited) {
  if (need) {
    // A command with a problem may not be valid BSON. One that waits for changes is neither slow nor a sign of overload.
    const bool limited =
        known != nullptr && known->right.limited && command.request.problem.ok() && !command.awaits_changes;
    command.repeatable = known != nullptr && command.request.problem.ok() && DriversRepeat(command, *known);
    absl::Status entered =
        command.Enter(known == nullptr ? "unknown" : known->name, *need, limited, limited && known->right.writes);
    if (absl::IsFailedPrecondition(entered) && rpc::ReasonOf(entered) == v1::ErrorDetail::QUERY_BLOCKED)
      EndTransactionOf(command);
    if (!entered.ok()) return Ended(std::move(entered));
  }
  absl::Status mistake = Admit(command, known);
  const bool is_statement = command.transaction_id && command.work() == Work::kStatementOfTransaction;
  // In version 0.1, a statement with a mistake ends its transaction, like one that fails.
  if (!mistake.ok() && (!is_statement || command.FollowsMongoDb())) return Ended(std::move(mistake));
  if (mistake.ok() && !waited.ok()) return Ended(waited);
  if (absl::Status too_old = command.UseSession(); !too_old.ok()) return Ended(std::move(too_old));
  command.is_admitted = true;
  if (is_statement) return RunAsStatement(command, known, std::move(mistake));
  if (command.snapshot_time)
    command.Join(command.shared.proxy.transactions->Unlisted({.time = *command.snapshot_time, .only_reads = true}));
  const bool changes_data = CommandChangesData(command, *known);
  ApplyDefaultConcerns(settings, changes_data, command);
  if (!changes_data) PrepareForOutages(command);
  if (HasStrictWriteConcern(command))
    return RunWithWriteConcern(command, [&command, known] { return RunAdmitted(command, known); });
  return RunAdmitted(command, known);
}

Task RunAfterUnlock(Command& command, const KnownCommand* known, std::optional<access::Need> need) {
  const absl::Status waited = co_await AwaitUnlock(command);
  const v1::RequestSettings settings = command.shared.proxy.routes->Get()->request_settings();
  co_return co_await EnterAndRun(command, known, need, settings, waited);
}

Task RunUnlessLocked(Command& command, const KnownCommand* known, const std::optional<access::Need>& need) {
  const auto routes = command.shared.proxy.routes->Get();
  const v1::RequestSettings& settings = routes->request_settings();
  if (WritesAreLocked(command.shared, settings) && known != nullptr && command.request.problem.ok() &&
      CommandChangesData(command, *known))
    return RunAfterUnlock(command, known, need);
  return EnterAndRun(command, known, need, settings, absl::OkStatus());
}

Task RunWhenUsersAreKnown(Command& command, const KnownCommand* known, std::optional<access::Need> need) {
  const absl::Status ready = co_await CallbackOnLoop(
      [&](const frames::Done& done) { command.shared.proxy.guard->AwaitReady(command.call(), done); });
  if (!ready.ok()) co_return ready;
  co_return co_await RunUnlessLocked(command, known, need);
}

Task RunWhenReady(Command& command, const KnownCommand* known) {
  const std::optional<access::Need> need = NeedOf(command, known == nullptr ? kEveryone : known->right);
  const bool needs_users = need || (known != nullptr && known->right.needs_users);
  if (needs_users && !command.shared.proxy.guard->users().known()) return RunWhenUsersAreKnown(command, known, need);
  return RunUnlessLocked(command, known, need);
}

Task RunAfterTime(Command& command, const KnownCommand* known, uint64_t time) {
  while (true) {
    const std::chrono::milliseconds wait = command.shared.proxy.hybrid_clock->ObserveClient(time);
    if (wait.count() == 0) co_return co_await RunWhenReady(command, known);
    if (command.cancelled()) co_return absl::CancelledError("the proxy is shutting down");
    TERRANE_CO_RETURN_IF_ERROR(co_await CallbackOnLoop(
        [&](const frames::Done& done) { command.shared.timer.After(wait, [done] { done(absl::OkStatus()); }); }));
  }
}

}  // namespace

Task Dispatch(Command& command) {
  const KnownCommand* const known = LookUp(command.name);
  if (known != nullptr) {
    command.known_as = known->name;
    command.kind = known->kind;
  }
  command.awaits_changes = known != nullptr && known->run == GetMore && command.request.problem.ok() &&
                           command.value.type() == Type::kInt64 &&
                           command.shared.cursors.AwaitsChanges(command.value.AsInt64());
  command.ReadTimeLimit();
  const uint64_t time = command.request.problem.ok() ? TimeOfClient(command.request.command) : 0;
  if (time != 0 && command.shared.proxy.hybrid_clock->ObserveClient(time).count() > 0)
    return RunAfterTime(command, known, time);
  return RunWhenReady(command, known);
}

absl::Status AdmitForCheck(Command& command, const KnownCommand* known, bool in_transaction) {
  TERRANE_RETURN_IF_ERROR(Admit(command, known));
  const bool is_statement = in_transaction && known->run != CommitTransaction && known->run != AbortTransaction;
  return is_statement ? AdmitAsStatement(command, *known) : absl::OkStatus();
}

}  // namespace terrane::mongo
