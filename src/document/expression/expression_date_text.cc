// Dates as text, with the specifiers of $dateToString and $dateFromString.
#include <algorithm>
#include <utility>

#include "absl/strings/str_format.h"
#include "document/expression/date_spellings.h"
#include "document/expression/expression_dates.h"
#include "document/json/json_dates.h"

namespace terrane::document::expression {
namespace {

constexpr size_t kShortName = 3;

std::string OffsetText(int seconds) {
  const int minutes = std::abs(seconds) / 60;
  return absl::StrFormat("%c%02d%02d", seconds < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

std::optional<std::string> FormatPart(const LocalTime& time, char specifier) {
  const absl::CivilSecond& at = time.second;
  const absl::CivilDay day(at);
  const auto two = [](int64_t number) { return absl::StrFormat("%02d", number); };
  switch (specifier) {
    case '%':
      return "%";
    case 'Y':
      return absl::StrFormat("%04d", at.year());
    case 'm':
      return two(at.month());
    case 'd':
      return two(at.day());
    case 'H':
      return two(at.hour());
    case 'M':
      return two(at.minute());
    case 'S':
      return two(at.second());
    case 'L':
      return absl::StrFormat("%03d", time.millisecond);
    case 'j':
      return absl::StrFormat("%03d", absl::GetYearDay(day));
    case 'w':
      return std::to_string(IsoWeekday(day) % 7 + 1);
    case 'u':
      return std::to_string(IsoWeekday(day));
    case 'U':
      return two(WeekOf(day));
    case 'V':
      return two(IsoWeekOf(day).week);
    case 'G':
      return absl::StrFormat("%04d", IsoWeekOf(day).year);
    case 'b':
      return std::string(kMonths[static_cast<size_t>(at.month() - 1)].substr(0, kShortName));
    case 'B':
      return std::string(kMonths[static_cast<size_t>(at.month() - 1)]);
    case 'z':
      return OffsetText(time.offset);
    case 'Z':
      return absl::StrFormat("%d", time.offset / 60);
    default:
      return std::nullopt;
  }
}

class DateReader {
 public:
  DateReader(std::string_view text, std::string_view format) : text_(text), format_(format) {}

  absl::StatusOr<ReadParts> Read() {
    TERRANE_RETURN_IF_ERROR(ReadBeginning());
    if (!text_.empty()) return Wrong("is longer than the format");
    return parts_;
  }

 private:
  absl::Status ReadBeginning() {
    while (!format_.empty()) {
      const char c = Next();
      if (c != '%') {
        if (!Take(c)) return Wrong("does not match the format");
      } else if (format_.empty()) {
        return InvalidArgument("the format ends with a single %");
      } else if (const char specifier = Next(); !Part(specifier)) {
        return known_ ? Wrong(StrCat("does not match %", std::string(1, specifier), " of the format"))
                      : InvalidArgument("the format has the unknown specifier %", std::string(1, specifier));
      }
    }
    return absl::OkStatus();
  }

  static absl::Status Wrong(std::string_view what) { return InvalidArgument("the text ", what); }

  char Next() {
    const char c = format_.front();
    format_.remove_prefix(1);
    return c;
  }

  bool Take(char c) {
    if (!text_.starts_with(c)) return false;
    text_.remove_prefix(1);
    return true;
  }

  // Reads up to `most` digits as a number from `low` to `high`.
  template <typename T>
  bool Number(size_t most, int64_t low, int64_t high, T* out) {
    int64_t value = 0;
    size_t digits = 0;
    for (; digits < most && digits < text_.size() && text_[digits] >= '0' && text_[digits] <= '9'; ++digits) {
      value = value * 10 + (text_[digits] - '0');
    }
    text_.remove_prefix(digits);
    *out = value;
    return digits > 0 && value >= low && value <= high;
  }

  bool OffsetInMinutes() {
    const int sign = Take('+') ? 60 : Take('-') ? -60 : 0;
    int64_t minutes = 0;
    if (sign == 0 || !Number(4, 0, 1440, &minutes)) return false;
    parts_.offset = static_cast<int>(sign * minutes);
    return true;
  }

  bool Part(char specifier) {
    known_ = true;
    switch (specifier) {
      case '%':
        return Take('%');
      case 'Y':
        return Number(4, 0, 9999, &parts_.year);
      case 'm':
        return Number(2, 1, 12, &parts_.month);
      case 'd':
        return Number(2, 1, 31, &parts_.day);
      case 'H':
        return Number(2, 0, 23, &parts_.hour);
      case 'M':
        return Number(2, 0, 59, &parts_.minute);
      case 'S':
        return Number(2, 0, 59, &parts_.second);
      case 'L':
        return TakeFraction(&text_, 3, &parts_);
      case 'j':
        return Number(3, 1, 366, &parts_.day_of_year);
      case 'G':
        return Number(4, 0, 9999, &parts_.iso_year);
      case 'V':
        return Number(2, 1, 53, &parts_.iso_week);
      case 'u':
        return Number(1, 1, 7, &parts_.iso_weekday);
      case 'b':
      case 'B':
        return TakeMonthName(&text_, &parts_);
      case 'z':
        return TakeZone(&text_, &parts_);
      case 'Z':
        return OffsetInMinutes();
      default:
        known_ = false;
        return false;
    }
  }

  std::string_view text_;
  std::string_view format_;
  ReadParts parts_;
  bool known_ = true;
};

absl::StatusOr<absl::CivilDay> DayOf(const ReadParts& parts) {
  if (parts.iso_year || parts.iso_week || parts.iso_weekday) {
    if (!parts.iso_year) return InvalidArgument("the text names a week, but not its year (%G)");
    return FirstMonday(*parts.iso_year) + ((parts.iso_week.value_or(1) - 1) * 7 + parts.iso_weekday.value_or(1) - 1);
  }
  if (parts.day_of_year) return absl::CivilDay(parts.year, 1, 1) + (*parts.day_of_year - 1);
  const absl::CivilDay day(parts.year, parts.month, parts.day);
  if (day.day() != parts.day) return InvalidArgument("the text names a day that does not exist");
  return day;
}

absl::StatusOr<int64_t> TimeOf(const ReadParts& parts, std::optional<TimeZone> zone) {
  if (parts.offset && zone) return InvalidArgument("the text names a time zone, and so does timezone");
  TERRANE_ASSIGN_OR_RETURN(const absl::CivilDay day, DayOf(parts));
  const absl::CivilSecond second(day.year(), day.month(), day.day(), parts.hour, parts.minute, parts.second);
  const TimeZone in = parts.offset ? TimeZone{.offset = *parts.offset} : zone.value_or(TimeZone());
  return *FromLocal(second, parts.millisecond, in);
}

// Also without NUL and the space that does not break.
std::string_view WithoutBlanks(std::string_view text) {
  using namespace std::string_view_literals;
  for (size_t size = 0; std::exchange(size, text.size()) != text.size();) {
    for (const std::string_view blank : {" "sv, "\t"sv, "\n"sv, "\r"sv, "\0"sv, "\xC2\xA0"sv}) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

absl::StatusOr<int64_t> ParseIsoDateIn(std::string_view text, std::optional<TimeZone> zone) {
  // ParseIsoDate needs a time zone after a time, but takes a day alone as midnight in UTC.
  constexpr size_t kDayBytes = 10;
  const bool day_only = text.size() == kDayBytes;
  const std::string completed = day_only ? StrCat(text, "T00:00:00Z") : StrCat(text, "Z");
  const absl::StatusOr<int64_t> without_zone = ParseIsoDate(completed);
  if (!without_zone.ok()) {
    if (zone && ParseIsoDate(text).ok()) return InvalidArgument("the text names a time zone, and so does timezone");
    return ParseIsoDate(text);
  }
  const LocalTime local = ToLocal(*without_zone, TimeZone());
  return *FromLocal(local.second, local.millisecond, zone.value_or(TimeZone()));
}

}  // namespace

absl::StatusOr<std::string> FormatDate(const LocalTime& time, std::string_view format) {
  constexpr int64_t kLastYear = 9999;
  if (time.second.year() < 0 || time.second.year() > kLastYear) {
    return InvalidArgument("can write the years 0 to 9999, not ", time.second.year());
  }
  std::string out;
  for (size_t i = 0; i < format.size(); ++i) {
    if (format[i] != '%') {
      out += format[i];
      continue;
    }
    if (++i == format.size()) return InvalidArgument("has a format that ends with a single %");
    const std::optional<std::string> part = FormatPart(time, format[i]);
    if (!part) return InvalidArgument("has a format with the unknown specifier %", std::string(1, format[i]));
    out += *part;
  }
  return out;
}

absl::StatusOr<int64_t> ParseDate(std::string_view text, std::string_view format, std::optional<TimeZone> zone) {
  if (!format.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const ReadParts parts, DateReader(text, format).Read());
    return TimeOf(parts, zone);
  }
  text = WithoutBlanks(text);
  const absl::StatusOr<int64_t> iso = ParseIsoDateIn(text, zone);
  const std::optional<ReadParts> usual = iso.ok() ? std::nullopt : ReadUsualDate(text);
  return usual ? TimeOf(*usual, zone) : iso;
}

}  // namespace terrane::document::expression
