// The handshake, which drivers repeat to watch the server.

#include "common/runtime/logging.h"
#include "document/extended_json.h"
#include "document/limits.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/compression.h"
#include "proxy/mongo/protocol/versions.h"
#include "proxy/mongo/server/replica_set.h"
#include "proxy/mongo/users/user_lookup.h"

namespace terrane::mongo {

namespace {

absl::Status Introduce(Command& command, std::string_view client) {
  constexpr size_t kLongestDescription = 1024;
  if (client.size() > kLongestDescription)
    return Error(Code::kBadValue, "field 'client' has more than ", kLongestDescription, " bytes");
  if (std::exchange(command.peer.introduced, true)) {
    return Error(Code::kClientMetadataCannotBeMutated,
                 "The client metadata document may only be sent in the first hello");
  }
  if (!command.shared.verbosity.quiet) {
    LogInfo("mongo", "a driver has connected",
            {{"client", command.peer.address}, {"about", document::ToRelaxedJson(client)}});
  }
  const std::optional<ValueView> name = document::FindField(client, "application.name");
  const MutexLock lock(command.shared.peers_mutex);
  command.peer.description = client;
  if (name && name->type() == Type::kString) command.peer.application = name->AsString();
  return absl::OkStatus();
}

void AgreeOnCompressors(Command& command) {
  const ValueView offered = command.arguments.Any("compression").value_or(ValueView());
  ArrayBuilder common;
  for (const Field& name : Fields(offered.IsContainer() ? offered.AsDocument() : "")) {
    if (name.value.type() == Type::kString && KnowsCompressor(name.value.AsString())) common.Add(name.value);
  }
  if (common.size() > 0) command.reply.Append("compression", common);
}

Task AwaitOtherTopology(Command& command, int64_t counter, int64_t most_ms) {
  Shared& shared = command.shared;
  const int32_t connection = command.peer.id;
  command.only_reads = true;
  Timer::Id alarm = 0;
  const absl::Status status = co_await CallbackOnLoop([&](frames::Done done) {
    shared.topology.Await(connection, counter, std::move(done));
    alarm = shared.timer.After(std::chrono::milliseconds(std::clamp<int64_t>(most_ms, 1, INT32_MAX)),
                               [&shared, connection] { shared.topology.Wake(connection); });
  });
  shared.timer.Cancel(alarm);
  co_return status;
}

absl::Status AnswerHello(Command& command, const Topology::State& topology) {
  if (const std::string_view client = command.arguments.Document("client"); !client.empty())
    TERRANE_RETURN_IF_ERROR(Introduce(command, client));
  Builder& reply = command.reply;
  AppendRole(command.shared, topology, command.name == "hello" ? "isWritablePrimary" : "ismaster", &reply);
  if (command.arguments.Flag("helloOk")) reply.Append("helloOk", true);
  reply.Append("maxBsonObjectSize", static_cast<int32_t>(document::kMaxDocumentBytes));
  reply.Append("maxMessageSizeBytes", kMaxMessageBytes).Append("maxWriteBatchSize", kMaxStatements);
  reply.Append("localTime", Value::Date(Clock::System()->Wall().count()));
  reply.Append("logicalSessionTimeoutMinutes", int32_t{Sessions::kLifetime.count()})
      .Append("connectionId", command.peer.id);
  reply.Append("minWireVersion", kLeastWireVersion)
      .Append("maxWireVersion", kGreatestWireVersion)
      .Append("readOnly", false);
  AgreeOnCompressors(command);
  if (const std::optional<ValueView> user = command.arguments.Any("saslSupportedMechs"))
    reply.Append("saslSupportedMechs", LoginMechanisms(command, user->type() == Type::kString ? user->AsString() : ""));
  if (command.arguments.Flag("loadBalanced")) reply.Append("serviceId", Value::ObjectId(command.shared.service_id));
  return command.arguments.status();
}

}  // namespace

Task Hello(Command& command) {
  command.tells_time = true;
  Arguments known("topologyVersion", command.arguments.Document("topologyVersion"));
  const std::optional<int64_t> counter = known.Count("counter");
  const std::optional<int64_t> most_ms = counter ? command.arguments.Count("maxAwaitTimeMS") : std::nullopt;
  const bool is_of_this_process = known.Any("processId").value_or(ValueView()).bytes() == command.shared.service_id;
  const std::optional<int64_t> streamed = std::exchange(command.peer.streamed, std::nullopt);
  const bool awaits = most_ms && (streamed || is_of_this_process);
  const int64_t seen = streamed.value_or(counter.value_or(0));
  if (awaits) TERRANE_CO_RETURN_IF_ERROR(co_await AwaitOtherTopology(command, seen, *most_ms));
  Topology::State topology = command.shared.topology.Get();
  // After an error, a driver measures its round trips anew. It then prefers a quicker proxy, but uses this one if it has no
  // other.
  if (topology.is_cut_off && awaits && topology.counter != seen)
    co_return Error(Code::kShutdownInProgress, "this proxy cannot reach the cluster");
  if (topology.is_cut_off && !awaits) {
    constexpr int64_t kDelayMs = 500;
    TERRANE_CO_RETURN_IF_ERROR(co_await AwaitOtherTopology(command, topology.counter, kDelayMs));
    topology = command.shared.topology.Get();
  }
  if (topology.stops) co_return Error(Code::kShutdownInProgress, "this proxy is shutting down");
  TERRANE_CO_RETURN_IF_ERROR(AnswerHello(command, topology));
  command.repeats = most_ms && command.request.allows_more_answers && command.request.wants_answer;
  if (command.repeats) command.peer.streamed = topology.counter;
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
