// commitTransaction, abortTransaction, and what surrounds the statements of a transaction.
#include "net/rpc/status.h"
#include "proxy/mongo/catalog/uncommitted.h"
#include "proxy/mongo/commands.h"

namespace terrane::mongo {
namespace {

absl::Status ReadEndOfTransaction(Command& command) {
  if (!command.transaction_id || command.starts_transaction)
    return Error(Code::kInvalidOptions, command.name, " must be run within a transaction");
  command.arguments.Ignore({"recoveryToken"});
  return command.arguments.Finish();
}

// For the errors of a transaction that is no longer open.
absl::Status WithCommittedCode(absl::Status status) {
  return absl::IsFailedPrecondition(status) ? WithCode(status, Code::kTransactionCommitted) : std::move(status);
}

}  // namespace

Task RunInTransaction(Command& command, const std::function<Task()>& statement) {
  proxy::Transactions& transactions = *command.shared.proxy.transactions;
  const v1::Locking locking = command.FollowsMongoDb() ? v1::LOCKS_FULLY : v1::LOCKS_BRIEFLY;
  const auto found = command.starts_transaction ? transactions.Begin(*command.transaction_id, locking, command.Author(),
                                                                     command.FollowsMongoDb())
                                                : transactions.Find(*command.transaction_id);
  if (!found.ok())
    co_return command.starts_transaction ? WithCode(found.status(), Code::kConflictingOperationInProgress)
                                         : found.status();
  proxy::Transaction& transaction = **found;
  absl::Status status =
      co_await CallbackOnLoop([&](frames::Done done) { transaction.BeginStatement(std::nullopt, std::move(done)); });
  if (!status.ok()) co_return WithCommittedCode(status);
  command.Join(*found);
  status = co_await statement();
  if (status.ok() && transaction.time() == 0)
    status = co_await CallbackOnLoop([&](frames::Done done) { transaction.SettleTime(std::move(done)); });
  // The client does not know whether the statement has run, so it must not commit.
  if (command.cancelled()) status.Update(absl::CancelledError("the client went away during a statement"));
  status = transaction.EndStatement(status);
  transactions.Trim();
  // A driver keeps the token of the answer that it reads last. If statements run side by side, that may be an earlier one.
  if (const std::string token = transaction.RecoveryToken(); !token.empty())
    command.reply.Append("recoveryToken", Object("outcomeAt", Value::Binary(token, 0)));
  co_return status;
}

Task CommitTransaction(Command& command) {
  const std::optional<ValueView> given = FindDirect(command.arguments.Document("recoveryToken"), "outcomeAt");
  std::optional<std::string_view> token = given && given->type() == Type::kBinary ? given->AsBinary() : "";
  // A driver returns the token to a mongos, so without one it has changed nothing. It sends none to a replica set. Another
  // client may just have left it out.
  const bool returns_tokens = command.shared.topology.set_name().empty() &&
                              (command.peer.introduced || command.arguments.Any("recoveryToken").has_value());
  TERRANE_CO_RETURN_IF_ERROR(ReadEndOfTransaction(command));
  if (token->empty() && !returns_tokens) token.reset();
  TERRANE_CO_RETURN_IF_ERROR(co_await PrepareCreations(command));
  absl::Status status = co_await CallbackOnLoop([&](frames::Done done) {
    command.shared.proxy.transactions->Commit(command.call(), *command.transaction_id, token, std::move(done));
  });
  status = co_await EndCreations(command, std::move(status));
  const v1::ErrorDetail::Reason reason = rpc::ReasonOf(status);
  command.outcome_is_unknown =
      reason == v1::ErrorDetail::OUTCOME_UNKNOWN || reason == v1::ErrorDetail::OUTCOME_FORGOTTEN;
  command.shared.cursors.KillOfTransaction(command.session);
  co_return status;
}

Task AbortTransaction(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(ReadEndOfTransaction(command));
  const absl::Status listed = co_await ListCreatedCollections(command);
  listed.IgnoreError();  // then they are listed later
  const absl::Status status = co_await CallbackOnLoop([&](frames::Done done) {
    command.shared.proxy.transactions->Abort(command.call(), *command.transaction_id, std::move(done));
  });
  command.shared.cursors.KillOfTransaction(command.session);
  co_return co_await EndCreations(command, WithCommittedCode(status));
}

}  // namespace terrane::mongo
