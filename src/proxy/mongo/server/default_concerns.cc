#include "proxy/mongo/server/default_concerns.h"

#include "absl/strings/numbers.h"
#include "common/limits/request_settings.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/collection_kinds.h"
#include "proxy/mongo/cluster_settings.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/concerns.h"

namespace terrane::mongo {
namespace {

using ConcernSettings = std::vector<std::pair<std::string, std::string>>;

Value DefaultCopies(const v1::RequestSettings& settings) {
  int32_t copies = 0;
  return absl::SimpleAtoi(settings.write_concern(), &copies) ? Value::Int32(copies) : Value::String("majority");
}

void AnswerWithDefaultConcerns(Command& command) {
  const v1::RequestSettings settings = command.shared.proxy.routes->Get()->request_settings();
  const auto source = [](const std::string& setting) { return setting.empty() ? "implicit" : "global"; };
  command.reply
      .Append("defaultReadConcern",
              Object("level", settings.read_concern().empty() ? "local" : settings.read_concern()))
      .Append("defaultWriteConcern",
              Object("w", DefaultCopies(settings)).Append("wtimeout", settings.write_timeout_ms()))
      .Append("defaultWriteConcernSource", source(settings.write_concern()))
      .Append("defaultReadConcernSource", source(settings.read_concern()))
      .Append("localUpdateWallClockTime", Value::Date(Clock::System()->Wall().count()));
}

absl::Status ReadDefaultLevel(std::string_view concern, ConcernSettings* settings) {
  Arguments fields("defaultReadConcern", concern);
  const std::string_view level = fields.Text("level");
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  if (fields.Any("level") && level != "local" && level != "available" && level != "majority")
    return Error(Code::kBadValue, "defaultReadConcern.level is '", level, "'; expected local, available or majority");
  settings->emplace_back(kReadConcernSetting, level);
  return absl::OkStatus();
}

absl::Status ReadDefaultCopies(std::string_view concern, ConcernSettings* settings) {
  Arguments fields("defaultWriteConcern", concern);
  const ValueView w = fields.Any("w").value_or(ValueView());
  const int64_t timeout = std::min<int64_t>(fields.Count("wtimeout").value_or(0), INT32_MAX);
  fields.Flag("j");  // each acknowledged write is on disk
  TERRANE_RETURN_IF_ERROR(fields.Finish());
  TERRANE_RETURN_IF_ERROR(DurabilityOf(concern, /*in_transaction=*/true).status());
  const std::string copies = w.type() == Type::kString ? "majority" : StrCat(fields.Count("w").value_or(0));
  if (!concern.empty() && copies == "0")
    return Error(Code::kBadValue, "defaultWriteConcern.w must be 'majority', or 1 or more");
  settings->emplace_back(kWriteTimeoutSetting, timeout == 0 ? "" : StrCat(timeout));
  settings->emplace_back(kWriteConcernSetting, concern.empty() ? "" : copies);
  return absl::OkStatus();
}

}  // namespace

void ApplyDefaultConcerns(const v1::RequestSettings& settings, bool changes_data, Command& command) {
  if (!changes_data) {
    if (settings.read_concern().empty() || settings.read_concern() == "majority") return;
    // A read after a time needs more than the level local gives.
    if (command.arguments.Document("readConcern").empty() && command.read.mode() == v1::LINEARIZABLE)
      command.read.set_mode(v1::LOCAL);
    return;
  }
  if (settings.write_concern().empty() && settings.write_timeout_ms() == 0) return;
  Arguments given("writeConcern", command.WriteConcern());
  if (given.Any("w")) return;
  command.default_write_concern = Object("w", DefaultCopies(settings))
                                      .Append("wtimeout", given.Count("wtimeout").value_or(settings.write_timeout_ms()))
                                      .Finish();
  command.durable = DurabilityOf(command.WriteConcern()).value_or(v1::MAJORITY);
}

absl::Status GetDefaultRwConcern(Command& command) {
  if (command.arguments.Flag("inMemory")) command.reply.Append("inMemory", true);
  AnswerWithDefaultConcerns(command);
  return command.arguments.Finish();
}

Task SetDefaultRwConcern(Command& command) {
  Arguments& arguments = command.arguments;
  ConcernSettings settings;
  if (arguments.Any("defaultReadConcern"))
    arguments.Fail(ReadDefaultLevel(arguments.Document("defaultReadConcern"), &settings));
  if (arguments.Any("defaultWriteConcern"))
    arguments.Fail(ReadDefaultCopies(arguments.Document("defaultWriteConcern"), &settings));
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (settings.empty())
    co_return Error(Code::kBadValue, "setDefaultRWConcern needs defaultReadConcern or defaultWriteConcern");
  TERRANE_CO_RETURN_IF_ERROR(NeedsVersion02(command, command.name));
  const std::optional<std::string> any_value;
  TERRANE_CO_RETURN_IF_ERROR(co_await ChangeSettings(command, settings, any_value));
  TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  AnswerWithDefaultConcerns(command);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
