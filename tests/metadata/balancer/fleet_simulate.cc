// fleet_simulate: the planner against a model of a large cluster. Prints the table of docs/reference/performance.md, and draws its
// picture.
#include <algorithm>
#include <fstream>
#include <functional>
#include <iostream>

#include "absl/strings/str_format.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/runtime/command_line.h"
#include "metadata/balancer/fleet.h"

namespace terrane::balancer {
namespace {

struct Event {
  std::string name;
  std::function<void()> happen;
  bool is_about_bytes = true;
  size_t first_round = 0;
};

std::string Picture(const std::vector<Fleet::Spread>& course, const std::vector<Event>& events) {
  constexpr double kLeft = 50;
  constexpr double kWidth = 780;
  constexpr double kBottom = 310;
  constexpr double kHeightOfTheMean = 60;
  const auto x = [&](size_t round) {
    return kLeft + kWidth * static_cast<double>(round) / static_cast<double>(course.size());
  };
  const auto y = [&](double part) { return kBottom - kHeightOfTheMean * std::min(part, 4.2); };
  std::string svg =
      R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 850 365" font-family="sans-serif" font-size="12">)"
      "\n<title>The fullest, the emptiest and the busiest shard after each round</title>\n"
      R"(<rect width="850" height="365" fill="white"/>)"
      "\n";
  for (int part = 0; part <= 4; ++part) {
    StrAppend(&svg, absl::StrFormat(R"(<path d="M%.0f %.0fh%.0f" stroke="#ddd"/><text x="8" y="%.0f">%s</text>)"
                                    "\n",
                                    kLeft, y(part), kWidth, y(part) + 4, part == 1 ? "mean" : StrCat(part, " x")));
  }
  for (size_t i = 0; i < events.size(); ++i) {
    const double at = x(events[i].first_round);
    const int top = 14 + 14 * static_cast<int>(i % 3);
    StrAppend(&svg, absl::StrFormat(R"(<path d="M%.0f %dV%.0f" stroke="#aaa"/><text x="%.0f" y="%d"%s>%s</text>)"
                                    "\n",
                                    at, top - 10, kBottom, at + (at > 720 ? -3 : 3), top,
                                    at > 720 ? R"( text-anchor="end")" : "", events[i].name));
  }
  double legend = kLeft;
  for (const auto& [value, color, name] :
       {std::tuple(&Fleet::Spread::most_load, "#d55e00", "requests of the busiest shard"),
        std::tuple(&Fleet::Spread::most_bytes, "#0072b2", "bytes of the fullest shard"),
        std::tuple(&Fleet::Spread::least_bytes, "#009e73", "bytes of the emptiest shard")}) {
    std::string points;
    for (size_t round = 0; round < course.size(); ++round)
      StrAppend(&points, absl::StrFormat("%.0f,%.0f ", x(round), y(course[round].*value)));
    StrAppend(&svg, absl::StrFormat(R"(<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>)"
                                    R"(<text x="%.0f" y="352" fill="%s">%s</text>)"
                                    "\n",
                                    points, color, legend, color, name));
    legend += 220;
  }
  return svg + absl::StrFormat(R"(<text x="%.0f" y="328">%d rounds</text></svg>)"
                               "\n",
                               kLeft, course.size());
}

int Main(int argc, char** argv) {
  int64_t shards = 2000;
  int64_t chunks = 1'000'000;
  int64_t seed = 1;
  std::string picture;
  CommandLine line("fleet_simulate", "Runs the balancer's planner against a model of a large cluster.", "");
  line.Add("shards", &shards, 20, 100'000, "at the start");
  line.Add("chunks", &chunks, 1000, 10'000'000, "at the start");
  line.Add("seed", &seed, 0, INT64_MAX, "of the sizes, the hot spots and the shards that leave");
  line.Add("picture", &picture, "SVG file to write");
  if (const auto code = line.Parse(argc, argv)) return *code;
  const auto n = static_cast<int>(shards);
  Fleet fleet({.shards = n, .chunks = static_cast<int>(chunks), .seed = static_cast<uint64_t>(seed)});
  fleet.Settle();
  std::vector<Event> events = {{"10 % more shards", [&] { fleet.AddShards(n / 10); }},
                               {"5 % drained", [&] { fleet.DrainShards(n / 20); }},
                               {"hot spots", [&] { fleet.MoveHotSpots(n / 20); }, false},
                               {"hot spots wander", [&] { fleet.MoveHotSpots(n / 20); }, false},
                               {"hot spots end", [&] { fleet.MoveHotSpots(0); }, false},
                               {"1 % lost", [&] { fleet.LoseShards(std::max(1, n / 100)); }, false}};
  std::cout << "| event | rounds | longest plan | moves | moved | of the least | moved twice | splits | merges, and "
               "what they copy | "
               "bytes, of the "
               "mean | most load, before and after |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n";
  bool settled = true;
  for (Event& event : events) {
    event.happen();
    event.first_round = fleet.course().size();
    const auto least = static_cast<double>(fleet.LeastBytesToMove());
    const Fleet::Spread before = fleet.Measure();
    const Fleet::Outcome outcome = fleet.Settle();
    const Fleet::Spread after = fleet.Measure();
    settled = settled && outcome.settled;
    std::cout << absl::StrFormat("| %s | %d | %.2f s | %s | %s | %s | %d | %s | %s | %.2f to %.2f | %.2f, %.2f |",
                                 event.name, outcome.rounds, outcome.longest_plan_seconds, FormatCount(outcome.moves),
                                 FormatBytes(outcome.moved_bytes),
                                 event.is_about_bytes
                                     ? absl::StrFormat("%.2f", static_cast<double>(outcome.moved_bytes) / least)
                                     : "",
                                 outcome.moved_twice, FormatCount(outcome.splits),
                                 StrCat(FormatCount(outcome.merges), ", ", FormatBytes(outcome.merged_bytes)),
                                 after.least_bytes, after.most_bytes, before.most_load, after.most_load)
              << std::endl;
  }
  if (!picture.empty() && !(std::ofstream(picture) << Picture(fleet.course(), events))) {
    std::cerr << "error: cannot write " << picture << std::endl;
    return 1;
  }
  if (!settled) std::cerr << "error: the planner did not come to rest" << std::endl;
  return settled ? 0 : 1;
}

}  // namespace
}  // namespace terrane::balancer

int main(int argc, char** argv) {
  return terrane::balancer::Main(argc, argv);
}
