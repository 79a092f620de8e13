#include "tools/commands/cutover/cli_cutover_status.h"

#include <algorithm>
#include <map>

#include "document/extended_json.h"
#include "tools/commands/cutover/cli_mysql.h"
#include "tools/cutover/mongodb/plan.h"

namespace terrane::tools {
namespace {

// A tool stores its state after each round, however long the passes take.
constexpr int64_t kSilentToolMs = 10'000;

struct ProblemGroup {
  int64_t count = 0;
  std::string example;
};

// By the column that the reason names.
std::map<std::string, ProblemGroup> ProblemGroupsOf(const cutover::Progress& progress) {
  std::map<std::string, ProblemGroup> groups;
  for (const auto& [key, problem] : progress.problems) {
    ProblemGroup& group = groups[problem.reason.substr(0, problem.reason.find(": "))];
    if (++group.count == 1) group.example = StrCat("_id ", document::ToRelaxedJson(problem.id), ": ", problem.reason);
  }
  return groups;
}

bool HasAllIndexes(const cutover::State& state) {
  return std::all_of(state.collections.begin(), state.collections.end(),
                     [](const auto& entry) { return entry.second.indexed; });
}

double LagMsOf(const CutoverView& view) {
  return static_cast<double>(std::max<int64_t>(0, view.now_ms - view.state.equal_ms));
}

std::string PassText(const cutover::State& state, const std::string& name, const cutover::Progress& progress) {
  using Step = cutover::Progress::Step;
  if (progress.step == Step::kDone && progress.collection_id == 0) return name + "  not created";
  if (progress.step == Step::kDone) return StrCat(name, "  equal", progress.indexed ? "" : "; building indexes");
  if (progress.step == Step::kDocuments)
    return RowsProgressText(name + "  checking documents", progress.documents, progress.estimate, 0);
  return RowsProgressText(StrCat(name, "  reading ", state.Unit(), "s"), progress.rows, progress.estimate,
                          static_cast<double>(state.rows_per_second));
}

std::string NextStepOf(const CutoverView& view) {
  const cutover::State& state = view.state;
  const auto command = [&](const char* verb) { return StrCat("terrane cutover ", verb, " ", view.file); };
  if (state.forced_back && !state.settled) return command("back") + " --force";
  if (state.forced_back)
    return StrCat(command("compare"), ", and recover what ", state.source, " lacks; then ", command("finish"));
  if (view.gave_up) return "remove the cause; then " + command("run");
  if (!view.trouble.empty()) return "remove the cause; the tool keeps trying";
  if (!view.SeemsToRun()) return command("run");
  if (!state.settled) return "wait; the tool is changing sides";
  if (!state.obstacles.empty())
    return StrCat("remove the obstacles. After a change of the ", state.NameOfFile(),
                  ", start again: ", command("run"));
  if (!state.FirstProblem().empty() && state.source != cutover::kMysql) return "correct the problem documents";
  if (!state.FirstProblem().empty())
    return state.CopiesToTerrane() ? "correct the problem rows, or the mapping"
                                   : "correct the documents, or the tables";
  if (state.HasPasses() || !HasAllIndexes(state)) return "wait";
  if (state.phase == cutover::Phase::kFollowing) return StrCat(command("compare"), "; then ", command("switch"));
  return StrCat(command("finish"), ", or ", command("back"));
}

}  // namespace

bool CutoverView::SeemsToRun() const {
  return !state.stopped && !gave_up && now_ms - state.stored_ms < kSilentToolMs;
}

bool CutoverView::IsReady() const {
  return state.settled && !state.forced_back && state.rounds > 0 && !state.HasPasses() && HasAllIndexes(state) &&
         state.FirstProblem().empty();
}

std::string CutoverView::Headline() const {
  if (state.forced_back)
    return StrCat("forced back to ", state.source, ": nothing is copied; Terrane ",
                  state.settled ? "is closed" : "may still take writes");
  const std::string writer = !state.settled                              ? "no side takes writes"
                             : state.phase == cutover::Phase::kFollowing ? state.source + " takes the writes"
                                                                         : "Terrane takes the writes";
  const bool has_begun = state.rounds > 0;
  return StrCat(NameOf(state.phase),
                has_begun ? StrCat(": ", writer, "; lag ", FormatMillis(LagMsOf(*this))) : ": no round yet");
}

std::string CutoverView::OneLine() const {
  for (const auto step : {cutover::Progress::Step::kRows, cutover::Progress::Step::kDocuments}) {
    for (const auto& [name, progress] : state.collections) {
      if (progress.step == step) return PassText(state, name, progress);
    }
  }
  return Headline() + (state.FirstProblem().empty() ? ""
                       : state.obstacles.empty()    ? StrCat("; there are problem ", state.Unit(), "s")
                                                    : "; there are obstacles");
}

std::vector<std::string> CutoverView::Lines() const {
  if (state.forced_back) return {Headline(), "next: " + NextStepOf(*this)};
  std::vector<std::string> lines = {Headline()};
  if (!trouble.empty()) {
    lines.push_back((gave_up ? "  the tool has ended: " : "  the tool cannot go on: ") + trouble);
  } else if (state.stored_ms == 0) {
    lines.emplace_back("  no tool has begun");
  } else if (!SeemsToRun()) {
    lines.push_back(StrCat("  no tool has reported for ", FormatMillis(static_cast<double>(now_ms - state.stored_ms))));
  }
  for (const auto& [name, progress] : state.collections) {
    lines.push_back(StrCat("  ", PassText(state, name, progress),
                           progress.step == cutover::Progress::Step::kDone ? "" : StrCat("  (", progress.reason, ")")));
    if (!progress.problems.empty() && progress.step == cutover::Progress::Step::kDone) lines.back() += " but for:";
    for (const auto& [column, group] : ProblemGroupsOf(progress)) {
      lines.push_back(StrCat("    ", progress.more_problems ? "at least " : "",
                             Plural(group.count, StrCat("problem ", state.Unit())), ", such as ", group.example));
    }
  }
  if (state.slowed) lines.push_back("  the tool reads more slowly, because the open side answers slowly");
  for (const std::string& obstacle : state.obstacles) lines.push_back("  obstacle: " + obstacle);
  if (state.foreign_writes > 0)
    lines.push_back(StrCat("  warning: MongoDB has taken ", Plural(state.foreign_writes, "write"),
                           " after the switch, last to ", state.last_foreign_write,
                           ". The tool undoes those to collections that Terrane has, and keeps their documents in ",
                           cutover::mongodb::kForeignWrites));
  lines.push_back("next: " + NextStepOf(*this));
  return lines;
}

std::string CutoverView::Json() const {
  std::vector<std::string> collections;
  int64_t rows_left = 0;
  for (const auto& [name, progress] : state.collections) {
    std::vector<std::string> problems;
    for (const auto& [column, group] : ProblemGroupsOf(progress))
      problems.push_back(
          JsonObject().Add("column", column).Add("count", group.count).Add("example", group.example).Finish());
    if (progress.step == cutover::Progress::Step::kRows)
      rows_left += std::max<int64_t>(0, progress.estimate - progress.rows);
    JsonObject object;
    object.Add("collection", name)
        .Add("done", progress.step == cutover::Progress::Step::kDone)
        .Add("reason", progress.reason);
    object.Add("rows", progress.rows).Add("estimated_rows", progress.estimate).Add("indexed", progress.indexed);
    collections.push_back(
        object.AddRaw("problems", JsonArray(problems)).Add("more_problems", progress.more_problems).Finish());
  }
  JsonObject object;
  object.Add("phase", state.forced_back ? "forced back" : NameOf(state.phase))
      .Add("open", state.settled)
      .Add("running", SeemsToRun())
      .Add("ready", IsReady());
  object.Add("rounds", state.rounds).Add("lag_seconds", state.rounds > 0 ? LagMsOf(*this) / 1000 : 0.0);
  object.Add("seconds_left", state.rows_per_second > 0 ? rows_left / state.rows_per_second : 0);
  object.Add("last_pause_seconds", static_cast<double>(state.pause_ms) / 1000)
      .AddRaw("collections", JsonArray(collections));
  object.AddRaw("obstacles", JsonStrings(state.obstacles));
  if (state.source != cutover::kMysql) {
    object.Add("slowed", state.slowed);
    object.Add("foreign_writes", state.foreign_writes).Add("last_foreign_write", state.last_foreign_write);
  }
  if (!trouble.empty()) object.Add("trouble", trouble);
  return object.Add("next", NextStepOf(*this)).Finish();
}

}  // namespace terrane::tools
