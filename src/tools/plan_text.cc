#include "tools/plan_text.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_join.h"
#include "common/base/escaped_output.h"
#include "common/base/plural.h"
#include "tools/table.h"

namespace terrane::tools {

std::string PlanSummary(const v1::PlacementPlan& plan) {
  std::vector<std::string> parts;
  if (plan.spreads() > 0) parts.push_back(Plural(plan.spreads(), "collection") + " to spread");
  if (plan.unspreads() > 0) parts.push_back(Plural(plan.unspreads(), "spread") + " to take back");
  if (plan.moves() > 0) parts.push_back(StrCat(Plural(plan.moves(), "move"), " of ", FormatBytes(plan.move_bytes())));
  if (plan.splits() > 0) parts.push_back(Plural(plan.splits(), "split") + ", after which more may move");
  if (plan.merges() > 0) parts.push_back(Plural(plan.merges(), "merge"));
  if (plan.running_moves() > 0) parts.push_back(Plural(plan.running_moves(), "move") + " under way");
  return parts.empty() ? "nothing to do" : absl::StrJoin(parts, ", ");
}

std::vector<std::string> BalanceLines(const v1::PlacementPlan& plan) {
  std::vector<std::vector<std::string>> rows = {{"  shard", "chunks", "size", "after", "requests/s", "after", "disk"}};
  for (const v1::ShardBalance& shard : plan.shards()) {
    std::vector<std::string> remarks;
    if (!shard.answers()) remarks.emplace_back("does not answer");
    if (shard.draining()) remarks.emplace_back(shard.chunks() == 0 ? "drained" : "drains");
    if (!shard.tags().empty()) remarks.push_back("zones " + absl::StrJoin(shard.tags(), " "));
    const auto known = [&](std::string text) { return shard.answers() ? std::move(text) : "?"; };
    const double full =
        static_cast<double>(shard.disk_used_bytes()) / static_cast<double>(std::max<int64_t>(shard.disk_bytes(), 1));
    rows.push_back({"  " + shard.name(), Count(shard.chunks()), known(FormatBytes(shard.bytes())),
                    known(FormatBytes(shard.bytes_after())), known(Count(std::llround(shard.requests_per_second()))),
                    known(Count(std::llround(shard.requests_per_second_after()))),
                    known(StrCat(static_cast<int64_t>(100 * full), " %")), absl::StrJoin(remarks, ", ")});
  }
  const Column number{.right = true};
  std::vector<std::string> lines = Table({{}, number, number, number, number, number, number, {}}, rows);
  for (const v1::ShardBalance& shard : plan.shards()) {
    if (!shard.drain_waits().empty() && std::ranges::count(plan.warnings(), shard.drain_waits()) == 0)
      lines.push_back(StrCat("  the drain of ", shard.name(), " waits: ", shard.drain_waits()));
  }
  for (const std::string& warning : plan.warnings()) lines.push_back("  warning: " + warning);
  return lines;
}

std::vector<std::string> StepLines(const v1::PlacementPlan& plan, int most) {
  std::vector<std::string> lines;
  const int shown = std::min(most, plan.steps_size());
  for (int i = 0; i < shown; ++i) {
    lines.push_back("  " + plan.steps(i).text());
    for (const std::string& cost : plan.steps(i).costs()) lines.push_back("    " + EscapeControls(cost));
  }
  const int64_t more = plan.moves() + plan.splits() + plan.merges() + plan.spreads() + plan.unspreads() - shown;
  if (more > 0) lines.push_back(StrCat("  and ", Count(more), " more"));
  return lines;
}

}  // namespace terrane::tools
