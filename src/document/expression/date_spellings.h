// Internal: dates as people and programs write them, read without a format. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace terrane::document::expression {

inline constexpr std::array<std::string_view, 12> kMonths = {"January",   "February", "March",    "April",
                                                             "May",       "June",     "July",     "August",
                                                             "September", "October",  "November", "December"};

// What a text says. Parts that it does not name have these values.
struct ReadParts {
  int64_t year = 1970;
  int64_t month = 1;
  int64_t day = 1;
  int64_t hour = 0;
  int64_t minute = 0;
  int64_t second = 0;
  int64_t millisecond = 0;
  std::optional<int64_t> day_of_year;
  std::optional<int64_t> iso_year;
  std::optional<int64_t> iso_week;
  std::optional<int64_t> iso_weekday;
  std::optional<int> offset;  // in seconds
};

// Such as "20240615", "6/15/2024 3:00 PM" or "Sat Jun 15 10:30:00 UTC 2024". nullopt: it is no such text, or its
// weekday is wrong. The caller checks that the month has the day.
std::optional<ReadParts> ReadUsualDate(std::string_view text);

// These read the beginning of the text and remove it. After a failure, both arguments may have changed.
bool TakeMonthName(std::string_view* text, ReadParts* parts);
// "+02:00", "-530", "GMT+2", "Z" or "EST".
bool TakeZone(std::string_view* text, ReadParts* parts);
// The digits after the point of a second.
bool TakeFraction(std::string_view* text, size_t most_digits, ReadParts* parts);

}  // namespace terrane::document::expression
