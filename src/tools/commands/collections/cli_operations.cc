// terrane operations list|cancel: the requests that run now. Each proxy knows only its own, so the command asks all.
#include <algorithm>
#include <set>

#include "absl/strings/escaping.h"
#include "common/base/endpoint.h"
#include "common/base/units.h"
#include "common/runtime/process.h"
#include "terrane/v1/access.pb.h"
#include "tools/cli_command.h"
#include "tools/json.h"
#include "tools/table.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kTimeForAProxy(3);

struct OperationOptions {
  std::string id;
};

// Sends the request to the proxies of the command line and, if the user may see the status, to all others. Calls
// take(proxy, result) after each. Returns an error if no proxy has answered.
absl::Status AskEachProxy(Cli& cli, const google::protobuf::Message& request, google::protobuf::Message* response,
                          const std::function<void(const std::string&, const absl::Status&)>& take) {
  TERRANE_ASSIGN_OR_RETURN(client::Options options, cli.ClientOptions());
  std::set<std::string> proxies;
  for (const std::string& list : options.proxies) {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> named, ParseEndpoints(list));
    proxies.insert(named.begin(), named.end());
  }
  const client::CallOptions call{.deadline = cli.deadline.value_or(kTimeForAProxy)};
  TERRANE_ASSIGN_OR_RETURN(const auto any, client::Client::Connect(options));
  v1::WhoAmIResponse me;
  TERRANE_RETURN_IF_ERROR(any->Administer(v1::WhoAmIRequest(), &me, call));
  // An older proxy names no actions.
  const bool sees_status = std::ranges::count(me.actions(), "serverStatus") > 0 ||
                           std::ranges::any_of(me.roles(), [](const v1::UserRole& role) {
                             return role.database().empty() && role.kind() != v1::UserRole::NAMED;
                           });
  const absl::StatusOr<v1::StatusResponse> asked = sees_status ? any->Status(call) : v1::StatusResponse();
  if (!asked.ok())
    cli.err << "note: only the named proxies are asked, because the status fails: " << MessageOf(asked.status())
            << "\n";
  const v1::StatusResponse status = asked.value_or(v1::StatusResponse());
  for (const v1::ProxyInfo& proxy : status.proxies()) {
    const bool reachable = !proxy.endpoint().starts_with("0.0.0.0:") && !proxy.endpoint().starts_with("[::]:");
    if (reachable && status.proxies_size() > 1) proxies.insert(proxy.endpoint());
  }
  if (std::cmp_less(proxies.size(), status.proxies_size()))
    cli.err << "note: some proxies listen on all addresses; name them with --proxy to include them\n";
  absl::Status failure;
  bool answered = false;
  for (const std::string& proxy : proxies) {
    options.proxies = {proxy};
    options.absent_patience = std::chrono::milliseconds(0);
    const auto one = client::Client::Connect(options);
    absl::Status result = one.ok() ? (*one)->Administer(request, response, call) : one.status();
    if (absl::IsInvalidArgument(result)) return result;
    if (result.ok() || absl::IsNotFound(result)) {
      answered = true;
      take(proxy, result);
    } else {
      failure = result;
      cli.err << "note: " << proxy << " is left out: " << MessageOf(result) << "\n";
    }
  }
  return answered ? absl::OkStatus() : failure;
}

absl::StatusOr<int> ListOperations(Cli& cli, const OperationOptions&) {
  std::vector<std::pair<std::string, v1::Operation>> running;
  std::set<std::string> ids;  // a proxy may be known by two addresses
  v1::ListOperationsResponse response;
  TERRANE_RETURN_IF_ERROR(
      AskEachProxy(cli, v1::ListOperationsRequest(), &response, [&](const std::string& proxy, const absl::Status&) {
        for (const v1::Operation& operation : response.operations()) {
          if (ids.insert(operation.id()).second) running.emplace_back(proxy, operation);
        }
      }));
  std::ranges::sort(running, std::greater(), [](const auto& entry) { return entry.second.running_ms(); });
  std::vector<std::string> objects;
  std::vector<std::vector<std::string>> rows = {
      {"id", "running", "user", "client", "proxy", "operation", "collection", "filter"}};
  for (const auto& [proxy, operation] : running) {
    objects.push_back(StrCat("{\"proxy\": ", JsonString(proxy), ", ", ToJson(operation).substr(1)));
    rows.push_back({operation.id(), FormatMillis(operation.running_ms()),
                    operation.user().empty() ? "-" : operation.user(), operation.client(), proxy,
                    operation.name() + (operation.cancelled() ? " (cancelled)" : ""), operation.collection(),
                    operation.filter()});
  }
  if (cli.json) {
    cli.Line(JsonObject().AddRaw("operations", JsonArray(objects)).Finish());
  } else if (running.empty()) {
    cli.Line("no request is running");
  } else {
    for (const std::string& line : Table({{}, {.right = true}, {}, {}, {}, {}, {}, {}}, rows)) cli.Line(line);
  }
  return kExitOk;
}

absl::StatusOr<int> CancelOperation(Cli& cli, const OperationOptions& options) {
  if (options.id.empty() || options.id.size() > 16 ||
      options.id.find_first_not_of("0123456789abcdefABCDEF") != std::string::npos)
    return InvalidArgument("\"", options.id,
                           "\" is not an id; expected 16 hex digits, as terrane operations list shows them");
  v1::CancelOperationRequest request;
  v1::CancelOperationResponse response;
  request.set_id(options.id);
  std::string found;
  TERRANE_RETURN_IF_ERROR(
      AskEachProxy(cli, request, &response, [&](const std::string& proxy, const absl::Status& result) {
        if (result.ok()) found = proxy;
      }));
  if (found.empty())
    return NotFound("no request ", options.id, " is running; it may have ended. See terrane operations list");
  cli.Line(cli.json ? JsonObject().Add("id", options.id).Add("proxy", found).Finish()
                    : StrCat("request ", options.id, " ends after its running step; what it has changed stays"));
  return kExitOk;
}

}  // namespace

void AddOperationCommands(Command& root, Cli& cli) {
  Command& group = root.AddCommand("operations", "Requests that are running now: list, cancel");
  group.ListedAs(kRequestsListing);
  group.Alias("operation");
  const auto options = std::make_shared<OperationOptions>();
  AddCommand(group, cli, "list", "Show what runs now, for whom and how long; administrators see all users", options,
             ListOperations)
      .Example("terrane operations list");
  Command& cancel = AddCommand(group, cli, "cancel", "End a running request", options, CancelOperation);
  cancel.Example("terrane operations cancel 0003f2a41c09d7e5");
  cancel.Add("id", &options->id, "As in terrane operations list").Required();
}

}  // namespace terrane::tools
