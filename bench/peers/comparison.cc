#include "comparison.h"

#include <array>
#include <cstdio>

#include "absl/strings/str_format.h"
#include "common/base/strings.h"

namespace terrane::bench {
namespace {

struct Figure {
  const char* name;
  const char* heading;
  const char* unit;
  int digits;
  double LoadResult::*value;
};

constexpr std::array<Figure, 5> kFigures = {{
    {"throughput", "requests/s", "calls/s", 0, &LoadResult::calls_per_second},
    {"p50", "p50 ms", "ms", 2, &LoadResult::p50_ms},
    {"p99", "p99 ms", "ms", 2, &LoadResult::p99_ms},
    {"CPU of the servers", "CPU us", "us/call", 0, &LoadResult::server_cpu_us},
    {"CPU of the clients", "client us", "us/call", 0, &LoadResult::client_cpu_us},
}};

}  // namespace

const Measurement* BestPeer(const std::vector<Measurement>& measurements) {
  const Measurement* best = nullptr;
  for (const Measurement& measurement : measurements) {
    if (measurement.system.kind != SystemKind::kPeer) continue;
    if (best == nullptr || measurement.load.calls_per_second > best->load.calls_per_second) best = &measurement;
  }
  return best;
}

void AddComparison(const std::string& load, const std::vector<Measurement>& measurements, Table* table) {
  const Measurement* const best = BestPeer(measurements);
  std::string text = absl::StrFormat("\n%-46s", load);
  for (const Figure& figure : kFigures) absl::StrAppendFormat(&text, " %11s", figure.heading);
  std::string ratios;
  for (const Measurement& measurement : measurements) {
    const SystemInfo& system = measurement.system;
    const bool compared = system.kind == SystemKind::kTerrane && best != nullptr;
    if (compared) absl::StrAppendFormat(&ratios, "\n  %-44s", StrCat("  ", system.name, " to ", best->system.name));
    absl::StrAppendFormat(&text, "\n  %-44s", system.name);
    for (const Figure& figure : kFigures) {
      const double value = measurement.load.*figure.value;
      absl::StrAppendFormat(&text, " %11.*f", figure.digits, value);
      Row row = {load, StrCat(system.name, ": ", figure.name), value, figure.unit, std::nullopt, "", system.settings};
      if (compared) {
        row.limit = best->load.*figure.value;
        row.limit_name = best->system.name;
        absl::StrAppendFormat(&ratios, " %11.2f", *row.limit == 0 ? 0 : value / *row.limit);
      }
      table->AddQuietly(std::move(row));
    }
  }
  std::printf("%s%s\n", text.c_str(), ratios.c_str());
  std::fflush(stdout);
}

}  // namespace terrane::bench
