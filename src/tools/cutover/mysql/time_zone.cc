#include "tools/cutover/mysql/time_zone.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "absl/strings/str_format.h"
#include "common/base/status.h"
#include "document/expression/named_zones.h"
#include "tools/relational/mapping.h"

namespace terrane::cutover {
namespace {

struct ZoneSample {
  absl::Time time;
  int64_t offset_seconds = 0;
};

// The server's offsets from now back to 1970, the latest first. Steps of 101 hours reach all hours and weekdays.
absl::StatusOr<std::vector<ZoneSample>> SampleOffsets(Connection& mysql) {
  std::string digits = "(SELECT 0 n";
  for (int digit = 1; digit < 20; ++digit) StrAppend(&digits, " UNION ALL SELECT ", digit);
  digits += ")";
  TERRANE_ASSIGN_OR_RETURN(
      const auto rows,
      mysql.Query(StrCat("SELECT TIMESTAMPDIFF(SECOND, '1970-01-01', t), TIMESTAMPDIFF(SECOND, t, CONVERT_TZ(t, "
                         "'+00:00', @@global.time_zone)) FROM (SELECT UTC_TIMESTAMP() - INTERVAL 101 * (a.n + 20 * b.n "
                         "+ 400 * c.n) HOUR t FROM ",
                         digits, " a, ", digits, " b, ", digits, " c) times WHERE t > '1970-01-03' ORDER BY t DESC")));
  if (rows.empty()) return FailedPrecondition("the clock of MySQL shows 1970");
  std::vector<ZoneSample> samples;
  samples.reserve(rows.size());
  for (const relational::Row& row : rows)
    samples.push_back({absl::FromUnixSeconds(NumberOf(row[0])), NumberOf(row[1])});
  return samples;
}

}  // namespace

absl::StatusOr<ServerZone> FindServerZone(Connection& mysql) {
  TERRANE_ASSIGN_OR_RETURN(const std::string setting, mysql.QueryCell("SELECT @@global.time_zone"));
  if (setting != "SYSTEM" && relational::ParseTimeZone(setting).ok()) return ServerZone{.name = setting};

  TERRANE_ASSIGN_OR_RETURN(const std::vector<ZoneSample> samples, SampleOffsets(mysql));
  const int64_t minutes = samples.front().offset_seconds / 60;
  std::vector<std::string> names = document::NamesOfZones();
  names.insert(names.begin(), minutes == 0 ? "UTC"
                                           : absl::StrFormat("%c%02d:%02d", minutes < 0 ? '-' : '+',
                                                             std::abs(minutes) / 60, std::abs(minutes) % 60));
  // The best zone is the one that agrees furthest into the past.
  ServerZone best{.name = names.front()};
  auto best_differs = samples.begin();
  for (const std::string& name : names) {
    const absl::StatusOr<absl::TimeZone> zone = relational::ParseTimeZone(name);
    if (!zone.ok()) continue;
    const auto differs = std::ranges::find_if(
        samples, [&zone](const ZoneSample& sample) { return zone->At(sample.time).offset != sample.offset_seconds; });
    if (differs <= best_differs) continue;
    best.name = name;
    best_differs = differs;
  }
  const bool agrees = best_differs == samples.end();
  if (agrees && best.name == names.front()) return best;
  best.note =
      StrCat("DATETIME columns are read in the time zone ", best.name, ", which has the server's offsets since ",
             agrees ? "1970" : absl::FormatTime("%Y-%m-%d", best_differs->time, absl::UTCTimeZone()),
             ". To choose another one, set \"time_zone\" in the mapping");
  return best;
}

}  // namespace terrane::cutover
