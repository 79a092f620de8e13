#include "document/expression/expression_dates.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "common/base/error_kind.h"
#include "document/bytes.h"
#include "document/expression/named_zones.h"

namespace terrane::document::expression {
namespace {

constexpr int64_t kMsOfSecond = 1000;

// "+02:00", "-0530" or "+03" as seconds.
std::optional<int> ParseZoneOffset(std::string_view text) {
  if (text.size() < 3 || (text[0] != '+' && text[0] != '-')) return std::nullopt;
  std::string digits(text.substr(1));
  if (digits.size() == 5 && digits[2] == ':') digits.erase(2, 1);
  const bool valid = (digits.size() == 2 || digits.size() == 4) &&
                     std::ranges::all_of(digits, [](char c) { return c >= '0' && c <= '9'; });
  if (!valid) return std::nullopt;
  digits.resize(4, '0');
  const int hours = (digits[0] - '0') * 10 + digits[1] - '0';
  const int minutes = (digits[2] - '0') * 10 + digits[3] - '0';
  return (text[0] == '-' ? -60 : 60) * (hours * 60 + minutes);
}

// Chooses between the two instants of a repeated time as MongoDB does.
bool TakesFirstInstant(const absl::TimeZone& rules, const absl::TimeZone::TimeInfo& time, int64_t start_ms) {
  const absl::TimeZone::CivilInfo after = rules.At(time.post);
  const bool ends_summer_time = rules.At(time.pre).is_dst && !after.is_dst;
  return ends_summer_time ? rules.At(absl::FromUnixMillis(start_ms)).is_dst : after.offset < 0;
}

}  // namespace

std::optional<TimeZone> FindTimeZone(std::string_view name) {
  if (name == "UTC" || name == "GMT" || name == "Z") return TimeZone();
  if (const std::optional<int> offset = ParseZoneOffset(name)) return TimeZone{.offset = *offset};
  // A statement uses one zone again and again.
  struct Last {
    std::string name;
    TimeZone zone;
  };
  thread_local Last last;
  if (!last.name.empty() && last.name == name) return last.zone;
  const std::string copy(name);
  const std::optional<absl::TimeZone> rules = LoadNamedZone(copy);
  if (!rules) return std::nullopt;
  last = {.name = copy, .zone = {.rules = *rules}};
  return last.zone;
}

LocalTime ToLocal(int64_t ms, const TimeZone& zone) {
  const bool before = ms % kMsOfSecond < 0;
  const int64_t rest = ms % kMsOfSecond + (before ? kMsOfSecond : 0);
  const int64_t seconds = ms / kMsOfSecond - (before ? 1 : 0);
  // UTC needs no search among rules. The years of std::chrono end at 32767.
  constexpr int64_t kNearSeconds = 900'000'000'000;
  static const TimeZone utc;
  if (zone.rules == utc.rules && seconds > -kNearSeconds && seconds < kNearSeconds) {
    const std::chrono::sys_seconds moment{std::chrono::seconds(seconds + zone.offset)};
    const auto midnight = std::chrono::floor<std::chrono::days>(moment);
    const std::chrono::year_month_day day(midnight);
    const std::chrono::hh_mm_ss time(moment - midnight);
    const absl::CivilSecond second(static_cast<int>(day.year()), static_cast<unsigned>(day.month()),
                                   static_cast<unsigned>(day.day()), time.hours().count(), time.minutes().count(),
                                   time.seconds().count());
    return {.second = second, .millisecond = static_cast<int>(rest), .offset = zone.offset};
  }
  const absl::TimeZone::CivilInfo info = zone.rules.At(absl::FromUnixSeconds(seconds + zone.offset));
  return {.second = info.cs, .millisecond = static_cast<int>(rest), .offset = info.offset + zone.offset};
}

std::optional<int64_t> FromLocal(absl::CivilSecond second, int64_t millisecond, const TimeZone& zone,
                                 int64_t start_ms) {
  // Far from what a date can hold, Abseil's civil times would overflow.
  constexpr int64_t kLastYear = 290'000'000;
  if (second.year() > kLastYear || second.year() < -kLastYear) return std::nullopt;
  // Milliseconds carry over on the local clock, like the other parts.
  const int64_t rest = (millisecond % kMsOfSecond + kMsOfSecond) % kMsOfSecond;
  const absl::TimeZone::TimeInfo time = zone.rules.At(second + (millisecond - rest) / kMsOfSecond - zone.offset);
  const bool has_old_offset =
      time.kind != absl::TimeZone::TimeInfo::REPEATED || TakesFirstInstant(zone.rules, time, start_ms);
  return absl::ToUnixSeconds(has_old_offset ? time.pre : time.post) * kMsOfSecond + rest;
}

int IsoWeekday(absl::CivilDay day) {
  return static_cast<int>(absl::GetWeekday(day)) + 1;
}

absl::CivilDay FirstMonday(int64_t iso_year) {
  // The fourth of January lies in week 1.
  const absl::CivilDay fourth(iso_year, 1, 4);
  return fourth - (IsoWeekday(fourth) - 1);
}

IsoWeek IsoWeekOf(absl::CivilDay day) {
  // The Thursday of a week lies in the year to which the week belongs.
  const absl::CivilDay thursday = day + (4 - IsoWeekday(day));
  return {.year = thursday.year(), .week = (absl::GetYearDay(thursday) - 1) / 7 + 1};
}

int WeekOf(absl::CivilDay day) {
  const int days_since_sunday = IsoWeekday(day) % 7;
  return (absl::GetYearDay(day) - 1 + 7 - days_since_sunday) / 7;
}

std::string DateToText(int64_t ms) {
  return FormatDate(ToLocal(ms, TimeZone()), "%Y-%m-%dT%H:%M:%S.%LZ").value_or(std::to_string(ms));
}

std::optional<int64_t> AsDate(const Operand& value) {
  if (!value) return std::nullopt;
  switch (value->type()) {
    case Type::kDate:
      return value->AsDateMs();
    case Type::kTimestamp:
      return static_cast<int64_t>(value->AsTimestamp() >> 32) * kMsOfSecond;
    case Type::kObjectId:
      return static_cast<int64_t>(LoadBig<uint32_t>(value->AsObjectId())) * kMsOfSecond;
    default:
      return std::nullopt;
  }
}

absl::StatusOr<std::optional<TimeZone>> ZoneOf(const Call& call, size_t i) {
  if (!call.Has(i)) return TimeZone();
  if (IsNullish(call[i])) return std::nullopt;
  if (!IsString(call[i])) return call.Needs("a string as timezone", call[i]);
  const std::string_view name = call[i]->AsString();
  std::optional<TimeZone> zone = FindTimeZone(name);
  if (zone) return zone;
  return WithKind(call.Wrong("knows no timezone '", name, "'; write one like \"Europe/Berlin\" or \"+02:00\""),
                  ErrorKind::kUnknownTimeZone);
}

}  // namespace terrane::document::expression
