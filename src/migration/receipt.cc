#include "migration/receipt.h"

#include <algorithm>

#include "common/base/strings.h"

namespace terrane::migration {
namespace {

struct ModelStep {
  std::string_view from;
  std::string_view to;
  int64_t attempts;
  int64_t tokens;
  bool operator==(const ModelStep&) const = default;
};
constexpr ModelStep kModelSteps[] = {{"copying", "aborted", 0, 0},
                                     {"copying", "fencing", 0, 0},
                                     {"fencing", "aborted", 0, 1},
                                     {"fencing", "committed", 0, 1},
                                     {"fencing", "copying", 1, 1}};

std::string WhatIsWrong(const v1::MigrationEvent& before, const v1::MigrationEvent& after) {
  const auto from = static_cast<Stage>(before.stage());
  const auto to = static_cast<Stage>(after.stage());
  const int64_t attempts = int64_t{after.attempt()} - before.attempt();
  const auto tokens = static_cast<int64_t>(after.token() - before.token());
  const bool allowed = ModelStageOf(from) == ModelStageOf(to)
                           ? attempts == 0 && tokens == 0
                           : ModelAllows(ModelStageOf(from), ModelStageOf(to), attempts, tokens);
  if (allowed && EdgeBetween(from, to) != Edge::kNone) return "";
  return StrCat("the model has no step from ", NameOf(from), " (attempt ", before.attempt(), ", token ", before.token(),
                ") to ", NameOf(to), " (attempt ", after.attempt(), ", token ", after.token(), ")");
}

bool EqualDigests(const v1::ChunkDigest& a, const v1::ChunkDigest& b) {
  return a.documents().SerializeAsString() == b.documents().SerializeAsString() &&
         a.retries().SerializeAsString() == b.retries().SerializeAsString();
}

}  // namespace

void NoteEvent(v1::Migration* record, int64_t wall_ms) {
  v1::MigrationEvent* const event = record->add_events();
  event->set_stage(record->stage());
  event->set_attempt(record->attempt());
  // The record keeps the source's token.
  event->set_token(record->token() + (ModelStageOf(StageOf(*record)) == "committed" ? 1 : 0));
  event->set_wall_ms(wall_ms);
}

std::string_view ModelStageOf(Stage stage) {
  if (stage == Stage::kFencing) return "fencing";
  if (stage == Stage::kAborting || stage == Stage::kAborted) return "aborted";
  return BeforeCommit(stage) ? "copying" : "committed";
}

bool ModelAllows(std::string_view from, std::string_view to, int64_t attempts, int64_t tokens) {
  return std::ranges::count(kModelSteps, ModelStep{from, to, attempts, tokens}) > 0;
}

std::vector<std::string> BrokenRules(const v1::Migration& record) {
  std::vector<std::string> broken;
  const auto& events = record.events();
  if (events.empty()) return broken;
  if (events.begin()->stage() != v1::Migration::PLANNED || events.rbegin()->stage() != record.stage())
    broken.emplace_back("the events do not lead from planned to the present stage");
  for (int i = 1; i < events.size(); ++i) {
    if (std::string wrong = WhatIsWrong(events[i - 1], events[i]); !wrong.empty()) broken.push_back(std::move(wrong));
  }
  if (ModelStageOf(StageOf(record)) != "committed") return broken;
  if (record.fence() == 0 || record.complete() == 0 || record.read_fence() <= record.fence())
    broken.emplace_back("the commit lacks the write fence (F), the read fence (G) after it, or the complete copy (K)");
  if (!EqualDigests(record.figures().source_digest(), record.figures().target_digest()))
    broken.emplace_back("the digests of source and target differ");
  return broken;
}

}  // namespace terrane::migration
