#include "fail_point.h"

#include "absl/algorithm/container.h"
#include "proxy/mongo/dispatch.h"

namespace terrane::mongo {
namespace {

// Whether mongos labels this error as transient. LabelOf() knows only the codes that Terrane produces.
bool IsTransientAtMongos(int64_t code, Work work) {
  constexpr int64_t kLockAndSnapshotErrors[] = {24, 239, 250, 267};
  constexpr int64_t kNetworkAndElectionErrors[] = {7, 89, 189, 262, 9001, 10107, 11600, 11602, 13435, 13436};
  if (work != Work::kStatementOfTransaction && work != Work::kEndOfTransaction) return false;
  return absl::c_linear_search(kLockAndSnapshotErrors, code) ||
         (work == Work::kStatementOfTransaction && absl::c_linear_search(kNetworkAndElectionErrors, code));
}

// Whether mongos lets a change stream resume after this error.
bool IsResumableAtMongos(int64_t code) {
  constexpr int64_t kResumable[] = {6,   7,    63,    89,    91,    133,   150,   189,  234,
                                    262, 9001, 10107, 11600, 11602, 13388, 13435, 13436};
  return absl::c_linear_search(kResumable, code);
}

}  // namespace

absl::Status FailPoint::Configure(Command& command) {
  Arguments& arguments = command.arguments;
  const bool counted = arguments.Any("mode").value_or(ValueView()).type() == Type::kDocument;
  Arguments counts("mode", counted ? arguments.Document("mode") : "");
  const std::string_view mode = counted ? "alwaysOn" : arguments.Text("mode");
  const int64_t times = counts.Count("times").value_or(mode == "off" ? 0 : INT64_MAX);
  const int64_t skips = counts.Count("skip").value_or(0);
  TERRANE_RETURN_IF_ERROR(counts.Finish());
  const bool in_cursor = arguments.Text(command.name) == "failGetMoreAfterCursorCheckout";
  if (!in_cursor && arguments.Text(command.name) != "failCommand")
    return Error(Code::kBadValue, "the only fail points are failCommand and failGetMoreAfterCursorCheckout");
  if (mode != "off" && mode != "alwaysOn")
    return Error(Code::kBadValue, "mode must be off, alwaysOn, {times} or {skip}");
  const MutexLock lock(mutex_);
  data_ = arguments.Document("data");
  if (in_cursor) {
    const int64_t code = Arguments("data", data_).Count("errorCode").value_or(1);
    Builder data = Object("failCommands", ArrayBuilder().Add("getMore")).Append("errorCode", code);
    if (IsResumableAtMongos(code)) data.Append("errorLabels", ArrayBuilder().Add("ResumableChangeStreamError"));
    data_ = data.Finish();
  }
  times_left_ = times;
  skips_left_ = skips;
  return arguments.status();
}

std::string FailPoint::Trigger(const Command& command) {
  const MutexLock lock(mutex_);
  if (times_left_ == 0) return "";
  Arguments data("data", data_);
  const Value name = Value::String(command.name == "ismaster" ? "isMaster" : command.name);
  bool listed = false;
  for (const Field& one : Fields(data.Array("failCommands"))) listed = listed || document::Equal(one.value, name);
  const Value known = Value::String(command.peer.application);
  const ValueView application = document::FindField(command.request.command, "client.application.name").value_or(known);
  if (!listed || !document::Equal(data.Any("appName").value_or(application), application)) return "";
  if (skips_left_-- > 0) return "";
  --times_left_;
  return data_;
}

Task FailPoint::Run(Command& command) {
  if (command.name == "configureFailPoint") co_return Configure(command);
  const std::string bson = Trigger(command);
  Arguments data("data", bson);
  if (data.Flag("blockConnection")) {
    const std::chrono::milliseconds time(data.Count("blockTimeMS").value_or(0));
    while (Clock::System()->Now() < command.began + time)
      TERRANE_CO_RETURN_IF_ERROR(co_await command.PauseBeforeAskingAgain());
  }
  command.close_connection = data.Flag("closeConnection");
  if (command.close_connection) co_return absl::OkStatus();
  if (data.Any("errorLabels")) command.labels = data.Array("errorLabels");
  if (const auto code = data.Count("errorCode")) {
    command.is_admitted = true;  // mongos adds no labels of a refusal here
    if (!command.labels && IsTransientAtMongos(*code, command.work()))
      command.labels = ArrayBuilder().Add("TransientTransactionError").Finish();
    co_return Error(static_cast<Code>(*code), "Failing command via 'failCommand' failpoint");
  }
  TERRANE_CO_RETURN_IF_ERROR(co_await Dispatch(command));
  if (const auto error = data.Any("writeConcernError")) command.reply.Append("writeConcernError", *error);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
