// Dates taken apart, put together, written and read: $year .. $isoDayOfWeek, $dateToParts, $dateFromParts,
// $dateToString, $dateFromString.
#include "common/base/error_kind.h"
#include "document/expression/expression_dates.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

struct LocalDate {
  int64_t ms;
  TimeZone zone;
};

// The date in operand 0 with the zone in operand `zone`. nullopt: one is null, and so is the result.
absl::StatusOr<std::optional<LocalDate>> DateAndZone(const Call& call, size_t zone) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> found, ZoneOf(call, zone));
  if (IsNullish(call[0]) || !found) return std::nullopt;
  const std::optional<int64_t> ms = AsDate(call[0]);
  if (!ms) return call.Needs("a date", call[0]);
  return LocalDate{.ms = *ms, .zone = *found};
}

Result PartOfDate(const Call& call, int64_t (*part)(const LocalTime& time)) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<LocalDate> date, DateAndZone(call, 1));
  if (!date) return Call::Null();
  return call.IntOrLong(part(ToLocal(date->ms, date->zone)));
}

absl::CivilDay DayIn(const LocalTime& time) {
  return absl::CivilDay(time.second);
}

// The parts of $dateFromParts, in the order of its operands.
struct DatePart {
  std::string_view name;
  int64_t missing;
  int64_t least;
  int64_t most;
};
constexpr int64_t kFarther = int64_t{1} << 40;
constexpr DatePart kDateParts[] = {
    {"year", 1970, 1, 9999},
    {"month", 1, -32768, 32767},
    {"day", 1, -32768, 32767},
    {"hour", 0, -32768, 32767},
    {"minute", 0, -32768, 32767},
    {"second", 0, -kFarther, kFarther},
    {"millisecond", 0, -kFarther, kFarther},
    {"isoWeekYear", 1970, 1, 9999},
    {"isoWeek", 1, -32768, 32767},
    {"isoDayOfWeek", 1, -32768, 32767},
};
enum DatePartIndex : size_t { kYear, kMonth, kDay, kHour, kMinute, kSecond, kMillisecond, kIsoYear, kIsoWeek, kIsoDay };
constexpr size_t kDatePartsZone = std::size(kDateParts);

absl::StatusOr<absl::CivilDay> DayFromParts(const Call& call, std::span<const int64_t> parts) {
  const bool iso = call.Has(kIsoYear);
  const bool mixed =
      iso ? call.Has(kYear) || call.Has(kMonth) || call.Has(kDay) : call.Has(kIsoWeek) || call.Has(kIsoDay);
  if (mixed)
    return call.Flawed(Flaw::kConflict, {}, "cannot mix parts of a calendar date with parts of an ISO week date");
  if (!iso && !call.Has(kYear)) return call.Flawed(Flaw::kMissing, {}, "needs the operand 'year' or 'isoWeekYear'");
  if (iso) return FirstMonday(parts[kIsoYear]) + ((parts[kIsoWeek] - 1) * 7 + parts[kIsoDay] - 1);
  return absl::CivilDay(absl::CivilMonth(parts[kYear], parts[kMonth])) + (parts[kDay] - 1);
}

Result DateToStringNow(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, 2));
  if (IsNullish(call[0])) return call.Has(3) ? call.Late(3) : Call::Null();
  if (!zone || (call.Has(1) && IsNullish(call[1]))) return Call::Null();
  const std::optional<int64_t> ms = AsDate(call[0]);
  if (!ms) return call.Needs("a date", call[0]);
  if (call.Has(1) && !IsString(call[1])) return call.Flawed(Flaw::kType, call[1], "needs a string as format");
  // Only a date in UTC gets a Z by default.
  std::string_view format = *zone == TimeZone() ? "%Y-%m-%dT%H:%M:%S.%LZ" : "%Y-%m-%dT%H:%M:%S.%L";
  if (call.Has(1)) format = call[1]->AsString();
  const absl::StatusOr<std::string> text = FormatDate(ToLocal(*ms, *zone), format);
  return text.ok() ? call.String(*text) : call.Wrong(MessageOf(text.status()));
}

Result DateFromStringNow(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, 2));
  if (IsNullish(call[0])) return call.Has(4) ? call.Late(4) : Call::Null();
  if (!zone || (call.Has(1) && IsNullish(call[1]))) return Call::Null();
  if (call.Has(1) && !IsString(call[1])) return call.Flawed(Flaw::kType, call[1], "needs a string as format");
  absl::Status wrong = InvalidArgument("the value is of type ", TypeText(call[0]), ", not a string");
  if (IsString(call[0])) {
    const absl::StatusOr<int64_t> ms =
        ParseDate(call[0]->AsString(), call.Has(1) ? call[1]->AsString() : "", call.Has(2) ? zone : std::nullopt);
    if (ms.ok()) return call.Date(*ms);
    wrong = ms.status();
  }
  return call.Has(3) ? call.Late(3)
                     : WithKind(call.Wrong("cannot read the date: ", MessageOf(wrong)), ErrorKind::kFailedConversion);
}

}  // namespace

Result Year(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.year(); });
}
Result Month(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.month(); });
}
Result DayOfMonth(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.day(); });
}
Result DayOfWeek(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return IsoWeekday(DayIn(time)) % 7 + 1; });
}
Result DayOfYear(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return absl::GetYearDay(DayIn(time)); });
}
Result Hour(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.hour(); });
}
Result Minute(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.minute(); });
}
Result Second(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.second.second(); });
}
Result Millisecond(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return time.millisecond; });
}
Result Week(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return WeekOf(DayIn(time)); });
}
Result IsoWeekNumber(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return IsoWeekOf(DayIn(time)).week; });
}
Result IsoWeekYear(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<LocalDate> date, DateAndZone(call, 1));
  return date ? call.Int64(IsoWeekOf(DayIn(ToLocal(date->ms, date->zone))).year) : Call::Null();
}
Result IsoDayOfWeek(const Call& call) {
  return PartOfDate(call, [](const LocalTime& time) -> int64_t { return IsoWeekday(DayIn(time)); });
}

Result DateToParts(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<LocalDate> date, DateAndZone(call, 1));
  if (!date || (call.Has(2) && IsNullish(call[2]))) return Call::Null();
  if (call.Has(2) && call[2]->type() != Type::kBool)
    return call.Flawed(Flaw::kType, call[2], "needs true or false as iso8601");
  const LocalTime time = ToLocal(date->ms, date->zone);
  ContainerWriter out(call, Type::kDocument);
  const auto add = [&out](std::string_view name, int64_t value) {
    out.Add(name, Value::Int32(static_cast<int32_t>(value)));
  };
  if (call.Has(2) && call[2]->AsBool()) {
    const IsoWeek week = IsoWeekOf(DayIn(time));
    add("isoWeekYear", week.year);
    add("isoWeek", week.week);
    add("isoDayOfWeek", IsoWeekday(DayIn(time)));
  } else {
    add("year", time.second.year());
    add("month", time.second.month());
    add("day", time.second.day());
  }
  add("hour", time.second.hour());
  add("minute", time.second.minute());
  add("second", time.second.second());
  add("millisecond", time.millisecond);
  return out.Finish();
}

Result DateFromParts(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, kDatePartsZone));
  if (!zone) return Call::Null();
  int64_t parts[std::size(kDateParts)];
  for (size_t i = 0; i < std::size(kDateParts); ++i) {
    const DatePart& part = kDateParts[i];
    parts[i] = part.missing;
    if (!call.Has(i)) continue;
    if (IsNullish(call[i])) return Call::Null();
    const std::optional<int64_t> number = call[i]->ToInt64();
    if (!number || *number < part.least || *number > part.most) {
      return call.Flawed(FlawOfNumber(call[i]), call[i], "needs a whole number from ", part.least, " to ", part.most,
                         " as ", part.name);
    }
    parts[i] = *number;
  }
  TERRANE_ASSIGN_OR_RETURN(const absl::CivilDay day, DayFromParts(call, parts));
  // Parts beyond their range carry over: minute 70 is 10 minutes past the next hour.
  const absl::CivilSecond second(day.year(), day.month(), day.day(), parts[kHour], parts[kMinute], parts[kSecond]);
  const std::optional<int64_t> ms = FromLocal(second, parts[kMillisecond], *zone);
  return ms ? call.Date(*ms) : call.Wrong("leaves the range of dates");
}

Result DateToString(const ExpressionNode& node, Evaluation* evaluation) {
  return EvaluateFirst(node, evaluation, 3, DateToStringNow);
}

Result DateFromString(const ExpressionNode& node, Evaluation* evaluation) {
  return EvaluateFirst(node, evaluation, 3, DateFromStringNow);
}

}  // namespace terrane::document::expression
