#include "tools/cutover/reopen.h"

#include "common/base/clock.h"
#include "tools/cutover/record.h"

namespace terrane::cutover {

bool MayPass(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsAborted(status) ||
         absl::IsResourceExhausted(status);
}

absl::StatusOr<bool> ReopenTerrane(client::Client& terrane, Source& source, int64_t tool, const absl::Status& failure) {
  constexpr int64_t kLongestClosureMs = 20'000;
  RecordStore store(terrane, source.names());
  TERRANE_ASSIGN_OR_RETURN(Record record, store.Read());
  const int64_t now_ms = Clock::System()->Wall().count();
  if (record.state.phase != Phase::kGoingBack) return false;
  if (MayPass(failure) && now_ms < record.state.closed_ms + kLongestClosureMs) return false;
  if (record.tool != tool && now_ms < record.state.stored_ms + kLongestClosureMs) return false;
  // A new number also keeps a late request of the failed session from closing a gate again.
  TERRANE_ASSIGN_OR_RETURN(record, store.TakeOver(/*may_begin=*/false, record.tool));
  State& state = record.state;
  if (state.phase != Phase::kGoingBack) return false;
  state.phase = Phase::kSwitched;
  state.settled = false;  // the next session drops the triggers that this one has restored
  state.refusal = MessageOf(failure);
  TERRANE_RETURN_IF_ERROR(store.Store(record.tool, state).status());
  TERRANE_RETURN_IF_ERROR(source.SetGates(state, record.tool, /*closed=*/false));
  return true;
}

}  // namespace terrane::cutover
