// Builds the indexes of the new chunks. Only the shards store how far they are, so a new leader asks again.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "metadata/catalog/collection_steps.h"
#include "metadata/reshard/reshard_layout.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtIndexes(100);

}  // namespace

absl::StatusOr<std::string> ReshardStep::BuildIndexes() {
  const uint64_t schema_revision = node_.Read([&](const State& state) {
    const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target()));
    return target == nullptr ? 0 : target->record.schema_revision();
  });
  if (calls_.memory().indexed == schema_revision) return "";
  const MonotonicTime began = calls_.Now();
  const v1::MovePace pace = migration::GovernedPace(LimitsOfMoves());
  Questions builds, definitions;
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target()));
    if (target == nullptr || (target->record.indexes().empty() && schema_revision == target->record.epoch())) return;
    const State::CollectionEntry* const source = state.FindCollection(CollectionId(record_.source()));
    const bool gains_collated_ids = source != nullptr && GainsCollatedIds(source->record);
    for (const auto& [min, chunk] : target->chunks) {
      v1::SetIndexesStep step = IndexesStep(target->record, chunk.copy_id());
      *step.mutable_pace() = pace;
      builds.push_back({chunk.shard(), BuildStepBefore(step, gains_collated_ids)});
      definitions.push_back({chunk.shard(), std::move(step)});
    }
  });
  for (const Questions* questions : {&builds, &definitions}) {
    TERRANE_ASSIGN_OR_RETURN(const auto answers,
                             calls_.Ask(*questions, Soon() + std::ssize(builds) * kTimeForEachChunk));
    size_t settled = 0;
    std::string waiting;
    for (size_t i = 0; i < answers.size(); ++i) {
      const auto& status = std::get<v1::IndexesStatus>(answers[i]);
      TERRANE_RETURN_IF_ERROR(CheckNoBuildFailed(builds[i].shard, status));
      if (status.settled()) ++settled;
      if (!status.waiting().empty()) waiting = StrCat("; shard ", builds[i].shard, ": ", status.waiting());
    }
    if (settled == answers.size()) continue;
    // With very many chunks, the questions would keep the shards from building.
    TERRANE_RETURN_IF_ERROR(
        calls_.Sleep(std::max<std::chrono::nanoseconds>(kBetweenLooksAtIndexes, calls_.Now() - began)));
    return StrCat("indexes are being built, and ", settled, " of ", answers.size(), " chunks have them", waiting);
  }
  calls_.memory().indexed = schema_revision;
  return "";
}

}  // namespace terrane::metadata
