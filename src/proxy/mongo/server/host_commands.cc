// The commands with which tools start and stop a mongod.
#include <fstream>

#include "absl/strings/numbers.h"
#include "common/base/endpoint.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "document/expression/expression_decimal.h"
#include "net/rpc/credentials.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/host.h"

namespace terrane::mongo {
namespace {

absl::StatusOr<SetMember> ReadSetMember(std::string_view bson) {
  Arguments fields("replSetInitiate.members", bson);
  fields.Require("host");
  fields.Ignore({"_id", "buildIndexes"});
  fields.Refuse({"arbiterOnly", "hidden", "tags", "horizons"});
  SetMember member{.host = std::string(fields.Text("host"))};
  if (const std::optional<ValueView> priority = fields.Any("priority"))
    member.priority = priority->IsNumber() ? document::expression::ToDouble(*priority) : 0;
  const int64_t votes = fields.Count("votes").value_or(1);
  const int64_t delay = fields.Count("secondaryDelaySecs").value_or(fields.Count("slaveDelay").value_or(0));
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  if (votes != 1 || delay != 0 || !(member.priority > 0))
    return InvalidArgument("member ", member.host, " must have votes: 1, a priority above 0 and no secondaryDelaySecs");
  if (member.host.find(':') == std::string::npos || member.host.ends_with(']')) member.host += ":27017";
  TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(member.host), "members.host"));
  return member;
}

absl::StatusOr<std::vector<SetMember>> ReadSetMembers(ValueView configuration, std::string_view set_name) {
  std::vector<SetMember> members;
  if (configuration.type() != Type::kDocument || configuration.AsDocument() == kEmptyDocument) return members;
  Arguments fields("replSetInitiate", configuration.AsDocument());
  fields.Ignore({"version", "term", "protocolVersion", "writeConcernMajorityJournalDefault"});
  fields.Refuse({"configsvr"});
  Arguments settings("replSetInitiate.settings", fields.Document("settings"));
  settings.Refuse({"getLastErrorModes"});  // the others tune MongoDB's elections
  fields.Fail(settings.status());
  const std::string_view name = fields.Text("_id");
  for (const std::string_view bson : fields.DocumentList("members")) {
    TERRANE_ASSIGN_OR_RETURN(members.emplace_back(), ReadSetMember(bson));
  }
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  if (name != set_name) return InvalidArgument("_id is '", name, "', but --replSet is '", set_name, "'");
  if (members.empty()) return InvalidArgument("members must name at least this server");
  return members;
}

// Monitoring agents learn from these what kind of server this is.
std::string OptionsOfPose(Shared& shared) {
  int32_t port = 0;
  Builder options;
  if (absl::SimpleAtoi(shared.address.substr(shared.address.rfind(':') + 1), &port))
    options.Append("net", Object("bindIp", HostOf(shared.address)).Append("port", port));
  if (shared.topology.set_name().empty()) {
    options.Append("sharding", Object("configDB", "config/" + shared.address));  // each proxy serves that database
  } else {
    options.Append("replication", Object("replSetName", shared.topology.set_name()));
  }
  return options.Finish();
}

}  // namespace

Task ReplSetInitiate(Command& command) {
  Shared& shared = command.shared;
  if (shared.topology.set_name().empty()) {
    const char* const option = shared.host != nullptr ? "--replSet" : "--mongo-replica-set";
    co_return Error(Code::kNoReplicationEnabled, "This node was not started with replication enabled; see ", option);
  }
  if (shared.host == nullptr || shared.host->IsInitiated())
    co_return Error(Code::kAlreadyInitialized, "already initialized");  // tools compare this text
  const absl::StatusOr<std::vector<SetMember>> members = ReadSetMembers(command.value, shared.topology.set_name());
  if (!members.ok()) co_return WithCode(members.status(), Code::kInvalidReplicaSetConfig);
  const std::function<absl::Status()> initiate = [&] { return shared.host->Initiate(*members); };
  TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(initiate));
  if (members->empty()) command.reply.Append("me", shared.topology.Get().set.me());
  co_return absl::OkStatus();
}

absl::Status Shutdown(Command& command) {
  if (command.shared.host == nullptr)
    return Error(Code::kCommandNotSupported,
                 "command shutdown stops only terrane-mongod; send SIGTERM to this process");
  command.arguments.Ignore({"force", "timeoutSecs"});  // it hands its leaderships on in any case
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  const bool is_local = rpc::IsLoopback(command.peer.address) || command.peer.address.starts_with("[::ffff:127.");
  if (!is_local && !command.shared.proxy.guard->users().IsClosed())
    return Error(Code::kUnauthorized, "shutdown must run from localhost when running db without auth");
  LogInfo("mongo", "a client has sent shutdown", {{"client", command.peer.address}, {"user", command.user()}});
  StopSignal::RequestStop();
  command.close_connection = true;
  return absl::OkStatus();
}

// No option takes a secret.
absl::Status GetCmdLineOpts(Command& command) {
  ArrayBuilder words;
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  for (std::string word; std::getline(file, word, '\0');) words.Add(word);
  const Host* const host = command.shared.host;
  command.reply.Append("argv", words)
      .AppendDocument("parsed", host != nullptr ? host->ParsedOptions() : OptionsOfPose(command.shared));
  return absl::OkStatus();
}

}  // namespace terrane::mongo
