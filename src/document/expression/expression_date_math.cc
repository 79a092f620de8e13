// $dateAdd $dateSubtract $dateDiff $dateTrunc. Days and longer units follow the calendar of the time zone, where a day
// can have 23 or 25 hours. Shorter units have a fixed length.
#include <algorithm>
#include <array>

#include "common/base/error_kind.h"
#include "document/expression/expression_dates.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

enum class Unit { kMillisecond, kSecond, kMinute, kHour, kDay, kWeek, kMonth, kQuarter, kYear };
constexpr std::array<std::string_view, 9> kUnits = {"millisecond", "second", "minute",  "hour", "day",
                                                    "week",        "month",  "quarter", "year"};
constexpr int64_t kMsOfUnit[] = {1, 1'000, 60'000, 3'600'000};

// More calendar units than this leave the range of dates.
constexpr int64_t kMostUnits = 200'000'000'000;

absl::StatusOr<Unit> ReadUnit(const Call& call, const Operand& value) {
  const auto unit = IsString(value) ? std::ranges::find(kUnits, value->AsString()) : kUnits.end();
  if (unit != kUnits.end()) return static_cast<Unit>(unit - kUnits.begin());
  return WithKind(call.Flawed(IsString(value) ? Flaw::kValue : Flaw::kType, value,
                              "needs a unit from millisecond to year, such as \"day\""),
                  ErrorKind::kBadSyntax);
}

absl::StatusOr<int64_t> ReadDate(const Call& call, const Operand& value) {
  const std::optional<int64_t> ms = AsDate(value);
  if (!ms) return call.Needs("a date", value);
  return *ms;
}

// "monday" or "mon" as 0 to 6. Sunday if the operand is not written.
absl::StatusOr<int> ReadFirstWeekday(const Call& call, size_t i) {
  constexpr std::array<std::string_view, 7> kDays = {"monday", "tuesday",  "wednesday", "thursday",
                                                     "friday", "saturday", "sunday"};
  if (!call.Has(i)) return 6;
  std::string name(IsString(call[i]) ? call[i]->AsString() : "");
  std::ranges::transform(name, name.begin(),
                         [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; });
  const auto day = std::ranges::find_if(
      kDays, [&name](std::string_view whole) { return name == whole || name == whole.substr(0, 3); });
  if (day == kDays.end())
    return call.Flawed(IsString(call[i]) ? Flaw::kValue : Flaw::kType, call[i],
                       "needs a day such as \"monday\" as startOfWeek");
  return static_cast<int>(day - kDays.begin());
}

int64_t FloorDivide(int64_t a, int64_t b) {
  return a / b - (a % b != 0 && (a < 0) != (b < 0) ? 1 : 0);
}

bool AnyNull(const Call& call) {
  for (size_t i = 0; i < call.size(); ++i) {
    if (call.Has(i) && IsNullish(call[i])) return true;
  }
  return false;
}

// The number of the day, week, month, quarter or year, counted from one in 2000.
int64_t IndexOf(Unit unit, absl::CivilDay day, int first_weekday) {
  const int64_t months = (day.year() - 2000) * 12 + day.month() - 1;
  switch (unit) {
    case Unit::kYear:
      return day.year() - 2000;
    case Unit::kQuarter:
      return FloorDivide(months, 3);
    case Unit::kMonth:
      return months;
    case Unit::kWeek:
      // 2000-01-03 was a Monday. Week 0 begins on the first such weekday of that year.
      return FloorDivide(day - (absl::CivilDay(2000, 1, 3) + (first_weekday >= 5 ? first_weekday - 7 : first_weekday)),
                         7);
    default:
      return day - absl::CivilDay(2000, 1, 1);
  }
}

// The first day of a unit with this number.
absl::CivilDay DayAt(Unit unit, int64_t index, int first_weekday) {
  const absl::CivilMonth january(2000, 1);
  switch (unit) {
    case Unit::kYear:
      return absl::CivilDay(january + index * 12);
    case Unit::kQuarter:
      return absl::CivilDay(january + index * 3);
    case Unit::kMonth:
      return absl::CivilDay(january + index);
    case Unit::kWeek:
      return absl::CivilDay(2000, 1, 3) + (first_weekday >= 5 ? first_weekday - 7 : first_weekday) + index * 7;
    default:
      return absl::CivilDay(2000, 1, 1) + index;
  }
}

// The same time on another day. A month that is too short gives its last day.
absl::CivilDay AddToDay(absl::CivilDay day, Unit unit, int64_t amount) {
  if (unit == Unit::kDay) return day + amount;
  if (unit == Unit::kWeek) return day + amount * 7;
  const int64_t months = unit == Unit::kMonth ? 1 : unit == Unit::kQuarter ? 3 : 12;
  const absl::CivilMonth month = absl::CivilMonth(day) + amount * months;
  const absl::CivilDay last = absl::CivilDay(month + 1) - 1;
  return std::min(absl::CivilDay(month) + (day.day() - 1), last);
}

std::optional<int64_t> AddToDate(int64_t ms, Unit unit, int64_t amount, const TimeZone& zone) {
  if (unit <= Unit::kHour) {
    int64_t added = 0;
    const bool overflow = __builtin_mul_overflow(amount, kMsOfUnit[static_cast<size_t>(unit)], &added) ||
                          __builtin_add_overflow(ms, added, &added);
    return overflow ? std::nullopt : std::optional(added);
  }
  if (amount == 0) return ms;
  if (amount > kMostUnits || amount < -kMostUnits) return std::nullopt;
  const LocalTime time = ToLocal(ms, zone);
  const absl::CivilDay day = AddToDay(absl::CivilDay(time.second), unit, amount);
  const absl::CivilSecond second(day.year(), day.month(), day.day(), time.second.hour(), time.second.minute(),
                                 time.second.second());
  return FromLocal(second, time.millisecond, zone, ms);
}

// Operands: startDate, unit, amount, timezone.
Result AddAmount(const Call& call, bool subtract) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, 3));
  if (!zone || AnyNull(call)) return Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const int64_t ms, ReadDate(call, call[0]));
  TERRANE_ASSIGN_OR_RETURN(const Unit unit, ReadUnit(call, call[1]));
  const std::optional<int64_t> amount = call[2]->ToInt64();
  if (!amount) return call.Flawed(FlawOfNumber(call[2]), call[2], "needs a whole number as amount");
  const bool fits = !subtract || *amount != std::numeric_limits<int64_t>::min();
  const std::optional<int64_t> sum = fits ? AddToDate(ms, unit, subtract ? -*amount : *amount, *zone) : std::nullopt;
  return sum ? call.Date(*sum) : call.Wrong("leaves the range of dates");
}

}  // namespace

Result DateAdd(const Call& call) {
  return AddAmount(call, false);
}
Result DateSubtract(const Call& call) {
  return AddAmount(call, true);
}

// How many times a new unit begins between the dates.
Result DateDiff(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, 3));
  if (!zone || AnyNull(call)) return Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const int64_t start, ReadDate(call, call[0]));
  TERRANE_ASSIGN_OR_RETURN(const int64_t end, ReadDate(call, call[1]));
  TERRANE_ASSIGN_OR_RETURN(const Unit unit, ReadUnit(call, call[2]));
  TERRANE_ASSIGN_OR_RETURN(const int first_weekday, ReadFirstWeekday(call, 4));
  if (unit > Unit::kHour) {
    const auto index = [&](int64_t ms) {
      return IndexOf(unit, absl::CivilDay(ToLocal(ms, *zone).second), first_weekday);
    };
    return call.Int64(index(end) - index(start));
  }
  const int64_t length = kMsOfUnit[static_cast<size_t>(unit)];
  // Hours begin at another minute where the offset has half an hour. Of a change of the clock, only whole hours count.
  const int64_t start_offset = ToLocal(start, *zone).offset * int64_t{1000};
  const int64_t change = (ToLocal(end, *zone).offset * int64_t{1000} - start_offset) % length;
  const auto index = [&](int64_t ms, int64_t shift) {
    const int64_t offset = start_offset % length + shift;
    return FloorDivide(ms, length) + FloorDivide(ms - FloorDivide(ms, length) * length + offset, length);
  };
  int64_t difference = 0;
  if (__builtin_sub_overflow(index(end, change), index(start, 0), &difference))
    return call.Wrong("gives a number that is too large");
  return call.Int64(difference);
}

// Operands: date, unit, binSize, timezone, startOfWeek.
Result DateTrunc(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::optional<TimeZone> zone, ZoneOf(call, 3));
  if (!zone || AnyNull(call)) return Call::Null();
  TERRANE_ASSIGN_OR_RETURN(const int64_t ms, ReadDate(call, call[0]));
  TERRANE_ASSIGN_OR_RETURN(const Unit unit, ReadUnit(call, call[1]));
  TERRANE_ASSIGN_OR_RETURN(const int first_weekday, ReadFirstWeekday(call, 4));
  const int64_t size = call.Has(2) ? call[2]->ToInt64().value_or(0) : 1;
  if (size < 1 || size > kMostUnits)
    return call.Flawed(FlawOfNumber(call[2]), call[2], "needs a whole number from 1 to ", kMostUnits, " as binSize");
  std::optional<int64_t> begin;
  if (unit > Unit::kHour) {
    const int64_t index = IndexOf(unit, absl::CivilDay(ToLocal(ms, *zone).second), first_weekday);
    const absl::CivilDay day = DayAt(unit, FloorDivide(index, size) * size, first_weekday);
    begin = FromLocal(absl::CivilSecond(day), 0, *zone);
  } else {
    const int64_t length = kMsOfUnit[static_cast<size_t>(unit)] * size;
    const int64_t origin = FromLocal(absl::CivilSecond(2000, 1, 1), 0, *zone).value_or(0);
    int64_t since = 0;
    const bool overflow = __builtin_sub_overflow(ms, origin, &since) ||
                          __builtin_mul_overflow(FloorDivide(since, length), length, &since) ||
                          __builtin_add_overflow(since, origin, &since);
    if (!overflow) begin = since;
  }
  return begin ? call.Date(*begin) : call.Wrong("leaves the range of dates");
}

}  // namespace terrane::document::expression
