// A text is a row of pieces in any order: a day, a time, a zone, a weekday. At each place, the longest spelling counts.
#include "document/expression/date_spellings.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "document/expression/expression_dates.h"

namespace terrane::document::expression {
namespace {

// What a piece tells. A text may tell each only once.
constexpr unsigned kTellsYear = 1, kTellsDay = 2, kTellsTime = 4, kTellsZone = 8, kTellsWeekday = 16;
constexpr unsigned kTellsDate = kTellsYear | kTellsDay;

// In a pattern, these stand for parts, and other characters for themselves:
//   Y M D H I S  year, month, day, hour, minute, second, with all their digits
//   y m d h i s  the same with fewer digits too; the day also as "6th"
//   b w z        name of a month, of a weekday; a zone
//   V u          week and weekday by ISO 8601
//   f p e        fraction of a second; am or pm; seconds since 1970
//   _ ,          any number of blanks, points and hyphens; at least one blank, point or comma
struct DateSpelling {
  unsigned tells;
  std::string_view pattern;
};
// Of two with the same length, the earlier one counts. So "6.5.21" is a time, as in MongoDB.
constexpr DateSpelling kDateSpellings[] = {
    {kTellsTime, "h:i"},
    {kTellsTime, "h:i:s"},
    {kTellsTime, "h:i:s.f"},
    {kTellsTime, "h.i"},
    {kTellsTime, "h.i.s"},
    {kTellsTime, "h.i.s.f"},
    {kTellsTime, "hp"},
    {kTellsTime, "h:ip"},
    {kTellsTime, "h.ip"},
    {kTellsTime, "h:i:sp"},
    {kTellsTime, "h.i.sp"},
    {kTellsTime, "h:i:s:fp"},
    {kTellsTime, "h:i:s.fp"},
    {kTellsTime, "Th"},
    {kTellsTime, "Th:i"},
    {kTellsTime, "Th:i:s"},
    {kTellsTime, "Th:i:s.f"},
    {kTellsTime, "Th.i.s"},
    {kTellsTime, "THI"},
    {kTellsTime, "THIS"},
    {kTellsTime, "THIS.f"},
    {kTellsTime, "HIS"},
    {kTellsDate, "y-m-d"},
    {kTellsDate, "Y/m/d"},
    {kTellsDate, "Y/m/d/"},
    {kTellsDate, "Y:M:D"},
    {kTellsDate, "YMD"},
    {kTellsDate, "m/d/y"},
    {kTellsDate, "d-m-Y"},
    {kTellsDate, "d.m.y"},
    {kTellsDate, "d_b_y"},
    {kTellsDate, "b_d,y"},
    {kTellsDate, "b-D-y"},
    {kTellsDate, "y-b-D"},
    {kTellsDate, "d/b/Y:"},
    {kTellsDate, "Y-M"},
    {kTellsDate, "b_Y"},
    {kTellsDate, "Y_b"},
    {kTellsDate, "Y-WV"},
    {kTellsDate, "Y-WV-u"},
    {kTellsDate, "YWV"},
    {kTellsDate, "YWVu"},
    {kTellsDate | kTellsTime, "YMDHI"},
    {kTellsDate | kTellsTime, "YMDHIS"},
    {kTellsDate | kTellsTime, "Y-M-D-H.I.S"},
    {kTellsDate | kTellsTime, "Y-M-D-H.I.S.f"},
    {kTellsDate | kTellsTime | kTellsZone, "@e"},
    {kTellsDate | kTellsTime | kTellsZone, "@e.f"},
    {kTellsDay, "b_d"},
    {kTellsDay, "d_b"},
    {kTellsYear, "Y"},
    {kTellsZone, "z"},
    {kTellsZone, "(z)"},
    {kTellsWeekday, "w"},
};

// Minutes east of UTC. Where an abbreviation has had several meanings, this is MongoDB's.
constexpr std::pair<std::string_view, int> kZoneAbbreviations[] = {
    {"ACDT", 630}, {"ACST", 570}, {"ADT", -180}, {"AEDT", 660}, {"AEST", 600}, {"AKDT", -480}, {"AKST", -540},
    {"AST", -240}, {"AWDT", 540}, {"AWST", 480}, {"BST", 60},   {"CAT", 120},  {"CDT", -300},  {"CEST", 120},
    {"CET", 60},   {"CHST", 600}, {"CST", -360}, {"EAT", 180},  {"EDT", -240}, {"EEST", 180},  {"EET", 120},
    {"EST", -300}, {"GMT", 0},    {"HKT", 480},  {"HST", -600}, {"IDT", 180},  {"IST", 120},   {"JST", 540},
    {"KST", 510},  {"MDT", -360}, {"MEST", 120}, {"MET", 60},   {"MSD", 240},  {"MSK", 180},   {"MST", -420},
    {"NST", -210}, {"NZDT", 780}, {"NZST", 720}, {"PDT", -420}, {"PKT", 300},  {"PST", -480},  {"SAST", 120},
    {"SST", -660}, {"UCT", 0},    {"UTC", 0},    {"WAT", 60},   {"WEST", 60},  {"WET", 0},     {"WIB", 420},
    {"WIT", 540},  {"WITA", 480}, {"Z", 0}};

constexpr std::array<std::string_view, 7> kWeekdayNames = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                                           "Friday", "Saturday", "Sunday"};

size_t DigitsAtStart(std::string_view text) {
  return static_cast<size_t>(std::ranges::find_if_not(text, absl::ascii_isdigit) - text.begin());
}

// Without regard to case.
bool TakeWord(std::string_view* text, std::string_view word) {
  if (!std::ranges::equal(text->substr(0, word.size()), word, {}, absl::ascii_tolower, absl::ascii_tolower))
    return false;
  text->remove_prefix(word.size());
  return true;
}

// Takes blanks, also those that do not break, and these marks. False: there is none.
bool TakeGap(std::string_view* text, std::string_view marks) {
  const size_t size = text->size();
  while (!text->empty()) {
    if (absl::ascii_isspace(static_cast<unsigned char>(text->front())) || marks.find(text->front()) != marks.npos) {
      text->remove_prefix(1);
    } else if (!TakeWord(text, "\xC2\xA0") && !TakeWord(text, "\xE2\x80\xAF")) {
      break;
    }
  }
  return text->size() < size;
}

bool TakeDigits(std::string_view* text, size_t least, size_t most, int64_t* number) {
  const size_t digits = DigitsAtStart(text->substr(0, most));
  *number = 0;
  for (const char digit : text->substr(0, digits)) *number = *number * 10 + (digit - '0');
  text->remove_prefix(digits);
  return digits >= least;
}

// The rest of a text, and what its beginning has told. Try a spelling on a copy.
struct SpelledDate {
  bool Take(std::string_view pattern) {
    const std::string_view before = rest;
    if (!std::ranges::all_of(pattern, [this](char symbol) { return TakePart(symbol); })) return false;
    if (rest.empty()) return true;
    // A piece does not end within a number or a word.
    const auto last = static_cast<unsigned char>(before[before.size() - rest.size() - 1]);
    const auto next = static_cast<unsigned char>(rest.front());
    return absl::ascii_isdigit(last) ? !absl::ascii_isdigit(next)
                                     : !absl::ascii_isalpha(last) || !absl::ascii_isalpha(next);
  }

  bool TakePart(char symbol) {
    const auto number = [&](int64_t low, int64_t high, int64_t* out) {
      const size_t least = absl::ascii_isupper(static_cast<unsigned char>(symbol)) ? 2 : 1;
      return TakeDigits(&rest, least, 2, out) && *out >= low && *out <= high;
    };
    switch (symbol) {
      case 'Y':
        return TakeDigits(&rest, 4, 4, &parts.year);
      case 'y':
        return TakeShortYear();
      case 'M':
      case 'm':
        return number(1, 12, &parts.month);
      case 'D':
        return number(1, 31, &parts.day);
      case 'd':
        if (!number(1, 31, &parts.day)) return false;
        for (const std::string_view ending : {"st", "nd", "rd", "th"}) {
          if (TakeWord(&rest, ending)) break;
        }
        return true;
      case 'H':
      case 'h':
        return number(0, 23, &parts.hour);
      case 'I':
      case 'i':
        return number(0, 59, &parts.minute);
      case 'S':
      case 's':
        return number(0, 59, &parts.second);
      case 'V':
        parts.iso_year = parts.year;
        return number(1, 53, &parts.iso_week.emplace());
      case 'u':
        return number(1, 7, &parts.iso_weekday.emplace());
      case 'b':
        return TakeMonthName(&rest, &parts);
      case 'w':
        return TakeWeekday();
      case 'z':
        return TakeZone(&rest, &parts);
      case 'f':
        return TakeFraction(&rest, rest.size(), &parts);
      case 'p':
        return TakeHalfOfDay();
      case 'e':
        parts.offset = 0;
        return TakeDigits(&rest, 1, 15, &parts.second);
      case '_':
        TakeGap(&rest, ".-");
        return true;
      case ',':
        return TakeGap(&rest, ".,");
      default:
        return TakeWord(&rest, {&symbol, 1});
    }
  }

  bool TakeShortYear() {
    const bool lacks_century = DigitsAtStart(rest) < 4;
    // In "May 6 10:00:00 2021", 10 is the hour.
    if (!TakeDigits(&rest, 1, 4, &parts.year) || rest.starts_with(':')) return false;
    if (lacks_century && parts.year < 100) parts.year += parts.year < 70 ? 2000 : 1900;
    return true;
  }

  bool TakeWeekday() {
    weekday = 0;
    for (const std::string_view name : kWeekdayNames) {
      ++weekday;
      if (TakeWord(&rest, name) || TakeWord(&rest, name.substr(0, 3))) return true;
    }
    return false;
  }

  bool TakeHalfOfDay() {
    TakeGap(&rest, "");
    if (parts.hour < 1 || parts.hour > 12) return false;
    const bool afternoon = TakeWord(&rest, "pm") || TakeWord(&rest, "p.m");
    parts.hour = parts.hour % 12 + (afternoon ? 12 : 0);
    return afternoon || TakeWord(&rest, "am") || TakeWord(&rest, "a.m");
  }

  std::string_view rest;
  ReadParts parts = {};
  int weekday = 0;  // from 1 on
};

}  // namespace

bool TakeMonthName(std::string_view* text, ReadParts* parts) {
  if (text->empty() || !absl::ascii_isalpha(static_cast<unsigned char>(text->front()))) return false;
  parts->month = 0;
  for (const std::string_view name : kMonths) {
    ++parts->month;
    // Not in "06SepT10".
    const bool may_be_sept = name == "September" && !text->starts_with("SepT");
    if (TakeWord(text, name) || (may_be_sept && TakeWord(text, "Sept")) || TakeWord(text, name.substr(0, 3)))
      return true;
  }
  return false;
}

bool TakeZone(std::string_view* text, ReadParts* parts) {
  const bool east = TakeWord(text, "+") || TakeWord(text, "GMT+");
  if (!east && !TakeWord(text, "-") && !TakeWord(text, "GMT-")) {
    const auto letters = static_cast<size_t>(std::ranges::find_if_not(*text, absl::ascii_isalpha) - text->begin());
    for (const auto& [name, minutes] : kZoneAbbreviations) {
      if (name.size() != letters || !TakeWord(text, name)) continue;
      parts->offset = minutes * 60;
      return true;
    }
    return false;
  }
  int64_t hours = 0;
  int64_t minutes = 0;
  if (!TakeDigits(text, 1, DigitsAtStart(*text) == 3 ? 1 : 2, &hours)) return false;
  TakeWord(text, ":");
  TakeDigits(text, 0, 2, &minutes);
  parts->offset = static_cast<int>((east ? 60 : -60) * (hours * 60 + minutes));
  return hours < 24 && minutes < 60;
}

bool TakeFraction(std::string_view* text, size_t most_digits, ReadParts* parts) {
  const size_t digits = DigitsAtStart(text->substr(0, most_digits));
  parts->millisecond = 0;
  for (size_t i = 0; i < 3; ++i) parts->millisecond = parts->millisecond * 10 + (i < digits ? (*text)[i] - '0' : 0);
  text->remove_prefix(digits);
  return digits > 0;
}

std::optional<ReadParts> ReadUsualDate(std::string_view text) {
  constexpr size_t kLongestDate = 200;
  if (text.size() > kLongestDate) return std::nullopt;
  SpelledDate date{.rest = text};
  unsigned told = 0;
  while (!date.rest.empty()) {
    SpelledDate longest = date;
    unsigned tells = 0;
    for (const DateSpelling& spelling : kDateSpellings) {
      SpelledDate trial = date;
      if (!trial.Take(spelling.pattern) || trial.rest.size() >= longest.rest.size()) continue;
      longest = trial;
      tells = spelling.tells;
    }
    if (tells == 0 || (told & tells) != 0) return std::nullopt;
    told |= tells;
    date = longest;
    // "2021-05-00" is not May in the zone -00.
    if (tells == kTellsDate && date.rest.starts_with('-') && !SpelledDate(date).Take("-H:I") &&
        !SpelledDate(date).Take("-HI"))
      return std::nullopt;
    TakeGap(&date.rest, ".,");
  }
  if ((told & kTellsDate) != kTellsDate) return std::nullopt;
  const absl::CivilDay day(date.parts.year, date.parts.month, date.parts.day);
  const int64_t weekday = date.parts.iso_week ? date.parts.iso_weekday.value_or(1) : IsoWeekday(day);
  if (date.weekday != 0 && date.weekday != weekday) return std::nullopt;
  return date.parts;
}

}  // namespace terrane::document::expression
