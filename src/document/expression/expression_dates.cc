#include "document/expression/expression_dates.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "document/bytes.h"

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

// Abseil remembers every name that it was asked for, so ask it only for zones that exist.
bool HasZoneFile(const std::string& name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '/' ||
           c == '+' || c == '-';
  };
  if (name.empty() || name[0] == '/' || !std::ranges::all_of(name, allowed)) return false;
  const char* folder = std::getenv("TZDIR");
  const std::string path = StrCat(folder != nullptr ? folder : "/usr/share/zoneinfo", "/", name);
  struct stat file {};
  return ::stat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode);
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
  TimeZone zone;
  if (!HasZoneFile(copy) || !absl::LoadTimeZone(copy, &zone.rules)) return std::nullopt;
  last = {.name = copy, .zone = zone};
  return zone;
}

LocalTime ToLocal(int64_t ms, const TimeZone& zone) {
  const bool before = ms % kMsOfSecond < 0;
  const int64_t rest = ms % kMsOfSecond + (before ? kMsOfSecond : 0);
  const int64_t seconds = ms / kMsOfSecond - (before ? 1 : 0);
  const absl::TimeZone::CivilInfo info = zone.rules.At(absl::FromUnixSeconds(seconds + zone.offset));
  return {.second = info.cs, .millisecond = static_cast<int>(rest), .offset = info.offset + zone.offset};
}

std::optional<int64_t> FromLocal(absl::CivilSecond second, int64_t millisecond, const TimeZone& zone) {
  // Far from what a date can hold, Abseil's civil times would overflow.
  constexpr int64_t kLastYear = 290'000'000;
  if (second.year() > kLastYear || second.year() < -kLastYear) return std::nullopt;
  // A time that the change to summer time skips has the offset from before the change.
  const absl::Time time = zone.rules.At(second - zone.offset).pre;
  return absl::ToUnixSeconds(time) * kMsOfSecond + millisecond;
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
  if (!IsString(call[i])) return call.Wrong("needs a string as timezone, not a value of type ", TypeText(call[i]));
  const std::string_view name = call[i]->AsString();
  std::optional<TimeZone> zone = FindTimeZone(name);
  if (!zone) return call.Wrong("knows no timezone '", name, "'; write one like \"Europe/Berlin\" or \"+02:00\"");
  return zone;
}

}  // namespace terrane::document::expression
