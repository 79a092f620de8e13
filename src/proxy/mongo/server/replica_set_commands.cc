// The commands behind mongosh's `rs` helpers. They concern the proxies, never the replicas of shards.
#include <algorithm>

#include "proxy/mongo/commands.h"
#include "proxy/mongo/server/replica_set.h"

namespace terrane::mongo {
namespace {

bool IsPrimaryOfSet(const Command& command) {
  const v1::ReplicaSetView set = command.shared.topology.Get().set;
  return set.primary() == set.me();
}

MonotonicTime SecondsAfterStart(const Command& command, int64_t seconds) {
  return command.began + std::chrono::seconds(std::min<int64_t>(seconds, INT32_MAX));
}

// The path of a field of `wanted` that `present` lacks, or has with another value. Empty: there is none.
std::string ChangedFieldOfConfig(std::string_view wanted, std::string_view present) {
  for (const Field& field : Fields(wanted)) {
    if (field.name == "version" || field.name == "term") continue;
    const ValueView old = FindDirect(present, field.name).value_or(ValueView());
    if (!old.IsContainer() || old.type() != field.value.type()) {
      if (!document::Equal(old, field.value)) return std::string(field.name);
    } else if (const std::string inner = ChangedFieldOfConfig(field.value.AsDocument(), old.AsDocument());
               !inner.empty()) {
      return StrCat(field.name, ".", inner);
    }
  }
  return "";
}

}  // namespace

absl::Status ReplSetGetStatus(Command& command) {
  TERRANE_RETURN_IF_ERROR(RequireReplicaSet(command));
  command.reply = ReplicaSetStatus(command.shared);
  return absl::OkStatus();
}

absl::Status ReplSetGetConfig(Command& command) {
  TERRANE_RETURN_IF_ERROR(RequireReplicaSet(command));
  command.reply.Append("config", ReplicaSetConfig(command.shared));
  if (command.arguments.Flag("commitmentStatus")) command.reply.Append("commitmentStatus", true);
  return command.arguments.status();
}

// Start scripts repeat the configuration that the set has.
absl::Status ReplSetReconfig(Command& command) {
  TERRANE_RETURN_IF_ERROR(RequireReplicaSet(command));
  const std::string_view wanted = command.arguments.Document(command.name);
  command.arguments.Ignore({"force"});
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  const std::string present = ReplicaSetConfig(command.shared).Finish();
  const auto members = [](std::string_view config) {
    return Arguments("config", config).DocumentList("members").size();
  };
  const std::string changed = members(wanted) == members(present) ? ChangedFieldOfConfig(wanted, present) : "members";
  if (changed.empty()) return absl::OkStatus();
  return Error(
      Code::kNewReplicaSetConfigurationIncompatible, "replSetReconfig cannot change '", changed,
      "'. The members are the running proxies with --mongo-replica-set, at the addresses of --mongo-advertise");
}

Task ReplSetStepDown(Command& command) {
  constexpr int64_t kUsualSeconds = 60, kUsualPatience = 10, kLeastPatience = 2;
  Arguments& arguments = command.arguments;
  Topology& topology = command.shared.topology;
  TERRANE_CO_RETURN_IF_ERROR(RequireReplicaSet(command));
  const int64_t seconds = command.value.IsNumber() ? arguments.Count(command.name).value_or(0) : 0;
  const MonotonicTime limit = SecondsAfterStart(
      command, std::max(kLeastPatience, arguments.Count("secondaryCatchUpPeriodSecs").value_or(kUsualPatience)));
  arguments.Ignore({"force"});  // no proxy has to catch up
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (!IsPrimaryOfSet(command)) co_return Error(Code::kNotWritablePrimary, "not primary so can't step down");
  topology.DeclineUntil(limit);
  absl::Status status;
  while (status.ok() && IsPrimaryOfSet(command)) {
    status = co_await command.PauseBeforeAskingAgain();
    if (topology.Get().set.hosts_size() < 2 || Clock::System()->Now() >= limit)
      status = Error(Code::kExceededTimeLimit, "No electable secondaries: no other proxy can become the primary");
  }
  topology.DeclineUntil(status.ok() ? SecondsAfterStart(command, seconds == 0 ? kUsualSeconds : seconds)
                                    : command.began);
  co_return status;
}

absl::Status ReplSetFreeze(Command& command) {
  TERRANE_RETURN_IF_ERROR(RequireReplicaSet(command));
  const int64_t seconds = command.arguments.Count(command.name).value_or(0);
  TERRANE_RETURN_IF_ERROR(command.arguments.Finish());
  if (IsPrimaryOfSet(command)) return Error(Code::kNotSecondary, "cannot freeze the primary; use replSetStepDown");
  command.shared.topology.DeclineUntil(SecondsAfterStart(command, seconds));
  if (seconds == 0) command.reply.Append("info", "unfreezing");
  return absl::OkStatus();
}

}  // namespace terrane::mongo
