// currentOp and killOp. Both are about the requests of this proxy, whichever protocol they have come by.
#include <map>

#include "absl/strings/numbers.h"
#include "mongo/admin.h"
#include "mongo/commands.h"
#include "mongo/read/expression_errors.h"
#include "mongo/read/local_pipeline.h"

namespace terrane::mongo {

Documents RunningOperations(const Command& command) {
  const std::vector<v1::Operation> operations =
      command.shared.proxy.guard->operations().List(command.account(), SIZE_MAX);
  std::lock_guard lock(command.shared.peers_mutex);
  std::map<std::string_view, const Peer*> drivers;
  for (const Peer* peer : command.shared.peers) drivers[peer->address] = peer;
  Documents documents;
  for (const v1::Operation& operation : operations) {
    uint64_t id = 0;
    if (!absl::SimpleHexAtoi(operation.id(), &id)) continue;
    Builder report =
        Object("type", "op").Append("host", command.shared.address).Append("opid", static_cast<int64_t>(id));
    if (const auto driver = drivers.find(operation.client()); driver != drivers.end()) {
      const Peer& peer = *driver->second;
      report.Append("desc", StrCat("conn", peer.id))
          .Append("connectionId", peer.id)
          .Append("appName", peer.application);
    }
    report.Append("client", operation.client()).Append("active", true).Append("op", "command");
    report.Append("ns", operation.collection()).Append("command", Object(operation.name(), 1));
    report.Append("queryShape", operation.filter()).Append("killPending", operation.cancelled());
    if (!operation.user().empty())
      report.Append("effectiveUsers", ArrayBuilder().Add(Object("user", operation.user()).Append("db", "admin")));
    const auto microseconds = static_cast<int64_t>(operation.running_ms() * 1000);
    report.Append("secs_running", microseconds / 1'000'000).Append("microsecs_running", microseconds);
    documents.push_back(report.Finish());
  }
  return documents;
}

absl::Status CurrentOp(Command& command) {
  // All fields that are not options of commands form a filter.
  Builder filter;
  for (const Field& field : Fields(command.request.command)) {
    const bool combines = field.name == "$or" || field.name == "$and" || field.name == "$nor";
    const bool option = field.name == command.name || field.name == "lsid" || field.name == "comment" ||
                        field.name == "maxTimeMS" || field.name.starts_with("api") || field.name.starts_with('$');
    if (combines || !option) filter.AppendElement(field.element);
  }
  Documents documents = RunningOperations(command);
  TERRANE_RETURN_IF_ERROR(KeepMatches(FilterWithErrors(command, filter.Finish()), &documents));
  ArrayBuilder running;
  for (const std::string& document : documents) running.AddDocument(document);
  command.reply.Append("inprog", running);
  return absl::OkStatus();
}

Task KillOp(Command& command) {
  const std::optional<ValueView> given = command.arguments.Any("op");
  TERRANE_CO_RETURN_IF_ERROR(command.arguments.Finish());
  const std::optional<int64_t> id = given ? given->ToInt64() : std::nullopt;
  if (!id) co_return Error(Code::kBadValue, "killOp needs the field 'op' with an opid of currentOp, which is a number");
  v1::CancelOperationRequest request;
  v1::CancelOperationResponse response;
  request.set_id(frames::RequestIdText(static_cast<uint64_t>(*id)));
  const absl::Status status = co_await CallAdmin(command, request, &response);
  // As in MongoDB, an operation that has ended is no error.
  command.reply.Append("info", status.ok() ? "attempting to kill op" : "no such operation is running at this proxy");
  co_return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

}  // namespace terrane::mongo
