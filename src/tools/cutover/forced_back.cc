#include "tools/cutover/forced_back.h"

#include <algorithm>

#include "common/base/status.h"
#include "tools/cutover/record.h"
#include "tools/cutover/terrane_gate.h"

namespace terrane::cutover {
namespace {

// A running tool takes the record over too, when it meets the fence.
constexpr int kAttemptsToCloseTerrane = 5;

absl::StatusOr<State> StateOfBegunCutover(const absl::StatusOr<BothSides>& sides) {
  TERRANE_RETURN_IF_ERROR(sides.status());
  absl::StatusOr<Record> record = RecordStore(sides->terrane, sides->source.names()).Read();
  if (record.ok() ? !record->state.marked : absl::IsNotFound(record.status()))
    return NotFound("this Terrane does not have the cutover ", sides->source.names().cutover);
  TERRANE_RETURN_IF_ERROR(record.status());
  return std::move(record->state);
}

absl::Status TakeOverAndClose(BothSides sides, ForcedBack* result) {
  TERRANE_ASSIGN_OR_RETURN(const int64_t least,
                           GreatestGateNumber(sides.terrane, [](const std::string&) { return true; }));
  TERRANE_ASSIGN_OR_RETURN(Record record,
                           RecordStore(sides.terrane, sides.source.names()).TakeOver(/*may_begin=*/false, least));
  result->copied_ms = std::max(result->copied_ms, record.state.CopiedBackMs());
  return CloseAfterForcedBack(sides, record.tool, std::move(record.state));
}

}  // namespace

absl::Status CloseAfterForcedBack(BothSides sides, int64_t tool, State state) {
  RecordStore store(sides.terrane, sides.source.names());
  // ReopenTerrane gives up a way back that seems to hang.
  if (state.phase == Phase::kGoingBack) state.phase = Phase::kSwitched;
  state.forced_back = state.stopped = true;
  state.settled = false;
  TERRANE_RETURN_IF_ERROR(store.Store(tool, state).status());
  // A dropped collection needs no gate.
  if (const absl::Status closed = sides.source.SetGates(state, tool, /*closed=*/true); !absl::IsNotFound(closed))
    TERRANE_RETURN_IF_ERROR(closed);
  state.settled = true;
  return store.Store(tool, state).status();
}

absl::StatusOr<ForcedBack> ForceBack(Fence& fence, const absl::StatusOr<BothSides>& sides, const Tell& tell) {
  const absl::StatusOr<State> state = StateOfBegunCutover(sides);
  if (state.ok() && state->phase == Phase::kFollowing && state->settled && !state->forced_back) {
    TERRANE_ASSIGN_OR_RETURN(const bool leads, fence.StillLeads(*state));
    if (leads) return ForcedBack{.was_needed = false};
  }
  ForcedBack result{.of_terrane = state.ok() ? sides->source.Check(*state) : state.status()};
  TERRANE_ASSIGN_OR_RETURN(result.copied_ms, fence.Raise(state.ok() ? state->id : 0));
  for (int left = result.of_terrane.ok() ? kAttemptsToCloseTerrane : 0; left > 0; --left) {
    result.of_terrane = TakeOverAndClose(*sides, &result);
    if (!absl::IsAborted(result.of_terrane)) break;
  }
  TERRANE_RETURN_IF_ERROR(Annotate(fence.OpenSource(state.ok() ? state->triggers : std::vector<SavedTrigger>(), tell),
                                   "the copying has ended, but the source is not open yet. Repeat this command"));
  return result;
}

}  // namespace terrane::cutover
