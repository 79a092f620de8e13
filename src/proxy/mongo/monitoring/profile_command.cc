// profile: sets what this proxy keeps in system.profile, and from when a request is slow.
#include <algorithm>

#include "document/expression/expression_decimal.h"
#include "proxy/mongo/audited.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/local_pipeline.h"

namespace terrane::mongo {
namespace {

// Leaves `filter` as it is if the command has none.
absl::Status ReadProfileFilter(Arguments& arguments, std::string* filter) {
  const std::optional<ValueView> given = arguments.Any("filter");
  if (!given) return absl::OkStatus();
  if (document::Equal(*given, Value::String("unset"))) {
    filter->clear();
    return absl::OkStatus();
  }
  if (given->type() != Type::kDocument) return Error(Code::kBadValue, "profile.filter must be an object, or 'unset'");
  *filter = given->AsDocument();
  Documents none;
  return KeepMatches(*filter, &none);
}

}  // namespace

absl::Status Profile(Command& command) {
  Arguments& arguments = command.arguments;
  Profiler& profiler = command.shared.profiler;
  access::Operations& operations = command.shared.proxy.guard->operations();
  const std::string_view database = command.request.database;
  const std::optional<ValueView> slow = arguments.Any("slowms"), rate = arguments.Any("sampleRate");
  for (const auto& [name, value] :
       {std::pair("profile", std::optional(command.value)), {"slowms", slow}, {"sampleRate", rate}}) {
    if (value && !value->IsNumber()) return Error(Code::kTypeMismatch, "field '", name, "' must be a number");
  }
  const double share = rate ? document::expression::ToDouble(*rate) : profiler.sample_rate();
  if (!(share >= 0 && share <= 1)) return Error(Code::kBadValue, "sampleRate must be from 0 to 1");
  const Profiler::Setting before = profiler.SettingOf(database);
  Profiler::Setting next = before;
  const int64_t level = command.value.ToInt64().value_or(-1);
  if (level >= 0 && level <= 2) next.level = static_cast<int>(level);
  TERRANE_RETURN_IF_ERROR(ReadProfileFilter(arguments, &next.filter));
  TERRANE_RETURN_IF_ERROR(arguments.Finish());
  const bool sets = level == next.level || slow || rate || next.filter != before.filter;
  if (sets) TERRANE_RETURN_IF_ERROR(command.Require({access::action::kEnableProfiler, database}));
  command.reply.Append("was", before.level).Append("slowms", static_cast<int32_t>(operations.slow_from().count()));
  command.reply.Append("sampleRate", profiler.sample_rate());
  if (!before.filter.empty()) command.reply.AppendDocument("filter", before.filter);
  if (!sets) return absl::OkStatus();

  const bool changes = next.level != before.level || next.filter != before.filter || slow || rate;
  access::AuditLog::Command audited = BeginAudited(command, changes ? access::Effect::kOnce : access::Effect::kNone);
  if (absl::Status refused = profiler.Set(database, std::move(next)); !refused.ok())
    return EndAudited(command, std::move(audited), std::move(refused));
  profiler.SetSampleRate(share);
  if (slow) {
    const auto ms =
        static_cast<int64_t>(std::min<double>(INT32_MAX, std::max(0.0, document::expression::ToDouble(*slow))));
    operations.SetSlowFrom(std::chrono::milliseconds(ms));
  }
  return EndAudited(command, std::move(audited), absl::OkStatus());
}

}  // namespace terrane::mongo
