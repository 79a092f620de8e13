// Internal: dates in time zones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"
#include "document/expression/expression_node.h"

namespace terrane::document::expression {

// By default UTC. Abseil's own fixed zones turn into UTC beyond 24 hours.
struct TimeZone {
  absl::TimeZone rules = absl::UTCTimeZone();
  int offset = 0;  // seconds, in addition to the rules
  friend bool operator==(const TimeZone&, const TimeZone&) = default;
};

// "UTC", "+02:00", "-0530", "+03" or a name like "Europe/Berlin". nullopt: there is no such zone. The first use of a
// name reads the file of the zone.
std::optional<TimeZone> FindTimeZone(std::string_view name);

// A date as people in its time zone write it.
struct LocalTime {
  absl::CivilSecond second;
  int millisecond = 0;
  int offset = 0;  // of the zone from UTC, in seconds
};
LocalTime ToLocal(int64_t ms, const TimeZone& zone);
// nullopt: outside the range of dates. A time that a change of the clock leaves out moves on by the gap. A time that
// the end of summer time repeats is summer time if `start_ms` is, the date from which it was computed.
std::optional<int64_t> FromLocal(absl::CivilSecond second, int64_t millisecond, const TimeZone& zone,
                                 int64_t start_ms = 0);

// 1 (Monday) to 7.
int IsoWeekday(absl::CivilDay day);
struct IsoWeek {
  int64_t year;
  int week;
};
IsoWeek IsoWeekOf(absl::CivilDay day);
// The Monday of week 1.
absl::CivilDay FirstMonday(int64_t iso_year);
// The week of the year, from 0 on. A week begins on Sunday.
int WeekOf(absl::CivilDay day);

// "2024-01-31T12:00:00.000Z"
std::string DateToText(int64_t ms);
// With the specifiers of $dateToString (%Y, %m, ...). The error says what is wrong.
absl::StatusOr<std::string> FormatDate(const LocalTime& time, std::string_view format);

// Reads a date. An empty format means ISO 8601 or a spelling of date_spellings.h. `zone` applies if the text
// names none; nullopt: UTC. A text with its own zone is refused if there is a `zone`.
absl::StatusOr<int64_t> ParseDate(std::string_view text, std::string_view format, std::optional<TimeZone> zone);

// What the operators on dates have in common. A timestamp and an ObjectId count as dates too.
std::optional<int64_t> AsDate(const Operand& value);
// The zone in operand i; UTC if it is not written. nullopt: it is null, and so is the result.
absl::StatusOr<std::optional<TimeZone>> ZoneOf(const Call& call, size_t i);

}  // namespace terrane::document::expression
