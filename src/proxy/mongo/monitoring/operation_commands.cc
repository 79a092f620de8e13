// currentOp, $currentOp and killOp. They reach the requests of all proxies, whichever protocol they have come by.
#include <algorithm>

#include "cluster/access/rights.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/monitoring/activity.h"
#include "proxy/mongo/monitoring/proxy_questions.h"
#include "proxy/mongo/monitoring/shown_command.h"
#include "proxy/mongo/monitoring/written_values.h"
#include "proxy/mongo/read/expression_errors.h"
#include "proxy/mongo/read/local_pipeline.h"
#include "proxy/mongo/server/replica_set.h"
#include "proxy/mongo/server/write_lock.h"

namespace terrane::mongo {
namespace {

// A user who may not see the requests of others gets their own.
v1::ProxyQuestion QuestionForActivity(const Command& command, bool all_users) {
  v1::ProxyQuestion question;
  if (!all_users || !command.account().grants.Allow({access::action::kInprog}))
    question.set_user(std::string(command.user()));
  question.mutable_activity()->set_command_bytes(kLongCommandBytes);
  question.mutable_activity()->set_short_ids(!ShowsShards(command));  // tools expect 32 bits of a mongod
  return question;
}

Task AskForActivity(Command& command, const v1::ProxyQuestion& question, bool all_proxies, Documents* documents) {
  v1::ProxyAnswers answers;
  TERRANE_CO_RETURN_IF_ERROR(co_await AskProxies(command, question, all_proxies, &answers));
  AppendIncomplete(command, answers);
  *documents = ActivityIn(command.shared, question.activity(), &answers);
  HideWrittenValues(command, documents);
  co_return absl::OkStatus();
}

std::string FilterOfCurrentOp(const Command& command) {
  constexpr std::array<std::string_view, 4> kOperators = {"$or", "$and", "$nor", "$expr"};
  Builder filter;
  for (const Field& field : Fields(command.request.command)) {
    if (std::ranges::count(kOperators, field.name) > 0 || !command.IsCommonField(field.name))
      filter.AppendElement(field.element);
  }
  return FilterWithErrors(command, filter.Finish());
}

}  // namespace

Task CurrentOp(Command& command) {
  constexpr size_t kMostBytes = size_t{15} << 20;
  v1::ProxyQuestion question = QuestionForActivity(command, !command.arguments.Flag("$ownOps"));
  question.mutable_activity()->set_idle_connections(command.arguments.Flag("$all"));
  question.mutable_activity()->set_idle_sessions(command.FollowsMongoDb());
  Documents documents;
  TERRANE_CO_RETURN_IF_ERROR(co_await AskForActivity(command, question, /*all_proxies=*/true, &documents));
  TERRANE_CO_RETURN_IF_ERROR(KeepMatches(FilterOfCurrentOp(command), &documents));
  ArrayBuilder running;
  size_t bytes = 0;
  for (const std::string& document : documents) {
    bytes += document.size();
    if (bytes <= kMostBytes) running.AddDocument(document);
  }
  command.reply.Append("inprog", running);
  if (bytes > kMostBytes) command.reply.Append("truncated", true);
  if (WritesAreLocked(command.shared)) command.reply.Append("fsyncLock", true);
  co_return absl::OkStatus();
}

Task ReportOperations(Command& command, std::string_view options, Documents* documents) {
  constexpr size_t kWholeCommandBytes = size_t{1} << 20;
  Arguments fields("$currentOp", options);
  v1::ProxyQuestion question = QuestionForActivity(command, fields.Flag("allUsers", !command.FollowsMongoDb()));
  v1::ProxyQuestion::Activity& asked = *question.mutable_activity();
  asked.set_idle_connections(fields.Flag("idleConnections"));
  asked.set_idle_cursors(fields.Flag("idleCursors"));
  asked.set_idle_sessions(fields.Flag("idleSessions", command.FollowsMongoDb()));
  asked.set_command_bytes(fields.Flag("truncateOps") ? kShortCommandBytes : kWholeCommandBytes);
  const bool all_proxies = !fields.Flag("localOps");
  fields.Ignore({"targetAllNodes", "backtrace"});
  if (command.FollowsMongoDb()) {
    TERRANE_CO_RETURN_IF_ERROR(fields.status());
    TERRANE_CO_RETURN_IF_ERROR(WithCode(fields.Finish(), Code::kFailedToParse));
  }
  co_return co_await AskForActivity(command, question, all_proxies, documents);
}

Task KillOp(Command& command) {
  const std::optional<ValueView> given = command.arguments.Any("op");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  const std::optional<int64_t> id = given ? given->ToInt64() : std::nullopt;
  if (!id) {
    co_return Error(given && !given->IsNumber() ? Code::kTypeMismatch : Code::kBadValue,
                    "killOp needs the field 'op' with an opid of currentOp, which is a number");
  }
  v1::ProxyQuestion question;
  question.set_cancel(static_cast<uint64_t>(*id));
  if (!command.account().grants.Allow({access::action::kKillOp})) question.set_user(std::string(command.user()));

  access::AuditLog& audit = command.shared.proxy.guard->audit();
  const access::Actor actor{command.user(), command.peer.origin.address, command.call().id()};
  v1::CancelOperationRequest cancel;
  cancel.set_id(frames::RequestIdText(question.cancel()));
  const std::string_view name = access::RuleFor(v1::CancelOperationRequest::descriptor()).name;
  access::AuditLog::Command audited =
      audit.Began(actor, name, cancel, access::EffectOf(cancel, command.account().grants));
  v1::ProxyAnswers answers;
  const absl::Status status = co_await AskProxies(command, question, /*all_proxies=*/true, &answers);
  const bool found = std::ranges::any_of(answers.answers(), &v1::ProxyAnswer::cancelled);
  audit.Ended(std::move(audited), found || !status.ok() ? status : NotFound("no such request is running"));

  // As in MongoDB, an operation that has ended is no error.
  command.reply.Append("info", found ? "attempting to kill op" : "no such operation was found");
  if (!found) AppendIncomplete(command, answers);
  co_return status;
}

}  // namespace terrane::mongo
