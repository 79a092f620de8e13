#include "document/json/json_dates.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_format.h"
#include "common/base/status.h"

namespace terrane::document {
namespace {

// Reads fixed pieces from the beginning of a text.
class Pieces {
 public:
  explicit Pieces(std::string_view text) : rest_(text) {}

  bool Take(char c) {
    if (rest_.empty() || rest_[0] != c) return false;
    rest_.remove_prefix(1);
    return true;
  }

  // Reads exactly n digits. -1 if there are fewer.
  int Digits(size_t n) {
    if (rest_.size() < n) return -1;
    int value = 0;
    for (char c : rest_.substr(0, n)) {
      if (c < '0' || c > '9') return -1;
      value = value * 10 + (c - '0');
    }
    rest_.remove_prefix(n);
    return value;
  }

  size_t CountDigits() const {
    return static_cast<size_t>(std::find_if(rest_.begin(), rest_.end(), [](char c) { return c < '0' || c > '9'; }) -
                               rest_.begin());
  }
  bool done() const { return rest_.empty(); }

 private:
  std::string_view rest_;
};

// The offset in minutes: Z, +01:00, +0100 or +01.
std::optional<int> ParseOffset(Pieces* pieces) {
  if (pieces->Take('Z') || pieces->Take('z')) return 0;
  int sign = pieces->Take('+') ? 1 : pieces->Take('-') ? -1 : 0;
  int hours = sign == 0 ? -1 : pieces->Digits(2);
  if (hours < 0 || hours > 23) return std::nullopt;
  if (pieces->done()) return sign * hours * 60;
  pieces->Take(':');
  int minutes = pieces->Digits(2);
  if (minutes < 0 || minutes > 59) return std::nullopt;
  return sign * (hours * 60 + minutes);
}

struct Clock {
  int hour = 0;
  int minute = 0;
  int second = 0;
  int ms = 0;
};

// Reads 12:00, 12:00:00 or 12:00:00.125. nullopt for any other form.
std::optional<Clock> ParseClock(Pieces* pieces) {
  Clock clock;
  clock.hour = pieces->Digits(2);
  clock.minute = pieces->Take(':') ? pieces->Digits(2) : -1;
  if (clock.hour < 0 || clock.minute < 0) return std::nullopt;
  if (!pieces->Take(':')) return clock;
  clock.second = pieces->Digits(2);
  if (clock.second < 0) return std::nullopt;
  if (!pieces->Take('.') && !pieces->Take(',')) return clock;
  const size_t digits = pieces->CountDigits();
  if (digits < 1 || digits > 9) return std::nullopt;
  int scale = 100;
  for (size_t i = 0; i < digits; ++i, scale /= 10) clock.ms += scale * pieces->Digits(1);
  return clock;
}

// Days from 1970-01-01 to this day. nullopt if the day does not exist. std::chrono ends with the year 32767, but the
// calendar repeats after 400 years.
std::optional<int64_t> DaysTo(int year, int month, int day) {
  constexpr int64_t kDaysOf400Years = 146097;
  const int cycles = year / 400;
  const std::chrono::year_month_day date(std::chrono::year(year % 400),
                                         std::chrono::month(static_cast<unsigned>(month)),
                                         std::chrono::day(static_cast<unsigned>(day)));
  if (!date.ok()) return std::nullopt;
  return std::chrono::sys_days(date).time_since_epoch().count() + cycles * kDaysOf400Years;
}

}  // namespace

absl::StatusOr<int64_t> ParseIsoDate(std::string_view text) {
  const auto wrong = [text](auto... what) { return InvalidArgument("'", text.substr(0, 40), "' ", what...); };
  const absl::Status no_time = wrong("is not a time like '2024-01-31T12:00:00Z'");
  Pieces pieces(text);
  const int sign = pieces.Take('+') ? 1 : pieces.Take('-') ? -1 : 0;
  const int year = pieces.Digits(sign == 0 ? 4 : 6);
  const int month = pieces.Take('-') ? pieces.Digits(2) : -1;
  const int day = pieces.Take('-') ? pieces.Digits(2) : -1;
  if (year < 0 || month < 0 || day < 0) return no_time;
  const std::optional<int64_t> days = DaysTo(sign < 0 ? -year : year, month, day);
  if (!days) return wrong("names a day that does not exist");
  const int64_t midnight = *days * 24 * 60 * 60 * 1000;
  if (pieces.done()) return midnight;
  if (!pieces.Take('T') && !pieces.Take('t') && !pieces.Take(' ')) return no_time;
  const std::optional<Clock> clock = ParseClock(&pieces);
  if (!clock) return no_time;
  if (clock->second == 60) return wrong("is a leap second, for which there is no number: write the second before it");
  if (clock->hour > 23 || clock->minute > 59 || clock->second > 60) return wrong("names a time that does not exist");
  if (pieces.done()) return wrong("has no time zone: add Z for UTC, or an offset like +01:00");
  pieces.Take(' ');
  const std::optional<int> offset = ParseOffset(&pieces);
  if (!offset || !pieces.done()) return no_time;
  const int minutes = clock->hour * 60 + clock->minute - *offset;
  return midnight + (minutes * 60 + clock->second) * 1000 + clock->ms;
}

std::optional<std::string> FormatIsoDate(int64_t ms) {
  constexpr int64_t kYear10000 = 253402300800000;
  if (ms < 0 || ms >= kYear10000) return std::nullopt;
  std::chrono::sys_time<std::chrono::milliseconds> time{std::chrono::milliseconds(ms)};
  auto days = std::chrono::floor<std::chrono::days>(time);
  std::chrono::year_month_day date(days);
  std::chrono::hh_mm_ss clock(time - days);
  std::string out = absl::StrFormat("%04d-%02d-%02dT%02d:%02d:%02d", static_cast<int>(date.year()),
                                    static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                                    clock.hours().count(), clock.minutes().count(), clock.seconds().count());
  if (ms % 1000 != 0) out += absl::StrFormat(".%03d", ms % 1000);
  return out + "Z";
}

}  // namespace terrane::document
