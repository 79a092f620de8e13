#include "proxy/mongo/monitoring/parameters.h"

#include <algorithm>
#include <cmath>

#include "common/limits/expiry_schedule.h"
#include "common/limits/transaction_limits.h"
#include "common/runtime/logging.h"
#include "document/extended_json.h"
#include "document/limits.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/audited.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/protocol/versions.h"

namespace terrane::mongo {
namespace {

struct ServerParameter {
  std::string_view name;
  Value value;
  std::function<absl::Status(ValueView)> set = nullptr;  // null: it accepts only its value
};

std::optional<bool> TruthOfParameter(ValueView value) {
  if (value.type() == Type::kBool) return value.AsBool();
  return value.IsNumber() ? std::optional(value.ToInt64() != 0) : std::nullopt;
}

ServerParameter FlagParameter(std::string_view name, std::atomic<bool>* flag) {
  return {name, Value::Bool(*flag), [flag](ValueView given) {
            const std::optional<bool> truth = TruthOfParameter(given);
            if (!truth) return Error(Code::kBadValue, "expected true or false");
            *flag = *truth;
            return absl::OkStatus();
          }};
}

template <typename Duration>
ServerParameter DurationParameter(std::string_view name, std::atomic<Duration>* duration) {
  return {name, Narrow(duration->load().count()), [duration](ValueView given) {
            const int64_t count = given.ToInt64().value_or(0);
            if (count < 1 || count > INT32_MAX)
              return Error(Code::kBadValue, "expected a whole number from 1 to ", INT32_MAX);
            *duration = Duration(count);
            return absl::OkStatus();
          }};
}

absl::Status ChangeSyncDelay(Shared* shared, ValueView given) {
  constexpr double kLongest = 3600;
  const double seconds =
      given.type() == Type::kDouble ? given.AsDouble() : static_cast<double>(given.ToInt64().value_or(-1));
  if (std::isnan(seconds) || seconds < 0 || seconds > kLongest)
    return Error(Code::kBadValue, "expected a number from 0 to ", kLongest);
  shared->sync_delay = seconds;
  return absl::OkStatus();
}

std::vector<ServerParameter> ServerParameters(Shared& shared) {
  ArrayBuilder mechanisms;
  mechanisms.Add("MONGODB-X509");
  if (shared.proxy.guard->users().AllowsSha1()) mechanisms.Add("SCRAM-SHA-1");
  const auto change_verbosity = std::bind_front(&Verbosity::Change, &shared.verbosity);
  std::vector<ServerParameter> all = {
      {"featureCompatibilityVersion", Value::Document(Object("version", kFeatureVersion).Finish())},
      {"allowDiskUseByDefault", Value::Bool(true)},
      {"authenticationMechanisms", Value::Array(mechanisms.Add("SCRAM-SHA-256").Finish())},
      {"authSchemaVersion", Value::Int32(5)},
      DurationParameter("cursorTimeoutMillis", &shared.cursors.idle_time),
      {"enableTestCommands", Value::Bool(shared.has_fail_points)},
      {"localLogicalSessionTimeoutMinutes", Narrow(Sessions::kLifetime.count())},
      {"logComponentVerbosity", Value::Document(shared.verbosity.Show().Finish()), change_verbosity},
      {"logLevel", Value::Int32(shared.verbosity.OfRoot()), change_verbosity},
      {"maxBSONDepth", Value::Int32(document::kMaxRequestNesting)},
      {"notablescan", Value::Bool(false)},
      FlagParameter("quiet", &shared.verbosity.quiet),
      {"requireApiVersion", Value::Bool(false)},
      {"syncdelay", Value::Double(shared.sync_delay), std::bind_front(ChangeSyncDelay, &shared)},
      {"transactionLifetimeLimitSeconds", Narrow(kTransactionLifetime.count())},
  };
  if (shared.proxy.is_in_node) {
    all.push_back(FlagParameter("ttlMonitorEnabled", &ExpirySchedule::OfProcess().enabled));
    all.push_back(DurationParameter("ttlMonitorSleepSecs", &ExpirySchedule::OfProcess().pause));
  }
  return all;
}

absl::Status ChangeParameter(const ServerParameter& parameter, ValueView given) {
  if (parameter.set) return Annotate(parameter.set(given), parameter.name);
  const bool is_same = parameter.value.type() == Type::kBool
                           ? TruthOfParameter(given) == TruthOfParameter(parameter.value)
                           : document::Equal(given, parameter.value);
  if (is_same) return absl::OkStatus();
  return Error(Code::kIllegalOperation, "not allowed to change [", parameter.name, "]; in Terrane it is ",
               document::ToRelaxedJson(parameter.value.view()));
}

// mongorestore asks for authSchemaVersion before it restores anything of a dump with users.
absl::Status CheckRestoreOfUsers(const access::UserDirectory& users) {
  if (users.HasUsers() || users.login_mode() != access::LoginMode::kFromFirstUser) return absl::OkStatus();
  return Error(Code::kIllegalOperation,
               "this cluster has no users, and the first one would lock out a running restore. Create an administrator "
               "(terrane user create admin --role admin) and log in, or leave out the users (--nsExclude 'admin.*')");
}

}  // namespace

absl::Status SetParameterAtStart(Shared& shared, std::string_view name, std::string_view text) {
  const std::vector<ServerParameter> all = ServerParameters(shared);
  const auto parameter = std::ranges::find(all, name, &ServerParameter::name);
  if (parameter == all.end()) return NotFound("Terrane has no parameter ", name);
  return ChangeParameter(*parameter, document::ValueFromJson(text).value_or(Value::String(text)));
}

absl::Status GetParameter(Command& command) {
  Arguments options(command.name, command.value.type() == Type::kDocument ? command.value.AsDocument() : "");
  const bool all = options.Flag("allParameters") || document::Equal(command.value, Value::String("*"));
  const bool details = options.Flag("showDetails");
  const std::string_view set_at = options.Text("setAt");
  TERRANE_RETURN_IF_ERROR(options.status());
  if (command.arguments.Any("authSchemaVersion"))
    TERRANE_RETURN_IF_ERROR(CheckRestoreOfUsers(command.shared.proxy.guard->users()));
  bool found = false;
  for (const ServerParameter& parameter : ServerParameters(command.shared)) {
    const bool settable = parameter.set != nullptr;
    if (all ? !settable && !set_at.empty() : !FindDirect(command.request.command, parameter.name)) continue;
    found = true;
    if (details) {
      command.reply.Append(
          parameter.name,
          Object("value", parameter.value).Append("settableAtRuntime", settable).Append("settableAtStartup", settable));
    } else {
      command.reply.Append(parameter.name, parameter.value);
    }
  }
  return found ? absl::OkStatus() : Error(Code::kInvalidOptions, "no option found to get");
}

absl::Status SetParameter(Command& command) {
  TERRANE_RETURN_IF_ERROR(command.arguments.status());
  const std::vector<ServerParameter> all = ServerParameters(command.shared);
  std::vector<std::pair<const ServerParameter*, ValueView>> changes;
  for (const Field& field : Fields(command.request.command)) {
    if (command.IsCommonField(field.name)) continue;
    const auto parameter = std::ranges::find(all, field.name, &ServerParameter::name);
    if (parameter == all.end()) {
      return Error(Code::kInvalidOptions, "attempted to set unrecognized parameter [", field.name,
                   "]; {getParameter: '*'} lists those of this server");
    }
    changes.emplace_back(&*parameter, field.value);
  }
  if (changes.empty()) return Error(Code::kInvalidOptions, "no option found to set");
  access::AuditLog::Command audited = BeginAudited(command, access::Effect::kNone);
  for (const auto& [parameter, given] : changes) {
    if (absl::Status refused = ChangeParameter(*parameter, given); !refused.ok())
      return EndAudited(command, std::move(audited), std::move(refused));
    if (!document::Equal(given, parameter->value)) {
      audited.effect = access::Effect::kOnce;
      audited.is_partly_done = true;
    }
    LogInfo("mongo", "a parameter was set",
            {{"name", parameter->name}, {"value", document::ToRelaxedJson(given)}, {"user", command.user()}});
  }
  command.reply.Append("was", changes.front().first->value);
  return EndAudited(command, std::move(audited), absl::OkStatus());
}

}  // namespace terrane::mongo
