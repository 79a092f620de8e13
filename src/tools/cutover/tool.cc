#include "tools/cutover/tool.h"

#include <thread>

#include "common/base/clock.h"
#include "tools/cutover/reopen.h"

namespace terrane::cutover {
namespace {

constexpr std::chrono::milliseconds kBetweenSessions(500), kBetweenLooks(20);
// A tool that was just killed may still have the lock.
constexpr int kSecondsForTheLock = 3;

absl::Status RunSessions(client::Client& terrane, Source& source, const SessionOptions& options) {
  RecordStore store(terrane, source.names());
  int64_t tool = 0;
  for (std::string last;;) {
    absl::Status status = RunSession(terrane, source, options, &tool);
    if (!status.ok() && !absl::IsAlreadyExists(status) && ReopenTerrane(terrane, source, tool, status).value_or(false))
      options.tell("giving up the way back; Terrane takes writes again");
    // The server may not have noticed yet that this tool's last connection is gone.
    const bool waits_for_lock = absl::IsAlreadyExists(status) && options.may_begin;
    if (tool == 0 || status.ok() || absl::IsCancelled(status)) return status;
    if (!MayPass(status) && !waits_for_lock) {
      store.SetTrouble(tool, MessageOf(status), /*gives_up=*/true).IgnoreError();
      return status;
    }
    if (options.interrupted()) return absl::CancelledError("interrupted");
    const bool is_new = std::exchange(last, MessageOf(status)) != MessageOf(status);
    if (is_new || absl::IsAborted(status)) options.tell(StrCat("starting again: ", last));
    if (is_new && absl::IsAborted(status)) continue;
    store.SetTrouble(tool, last, /*gives_up=*/false).IgnoreError();
    std::this_thread::sleep_for(kBetweenSessions);
  }
}

}  // namespace

absl::Status RunCutover(client::Client& terrane, Source& source, const ToolHooks& hooks) {
  return RunSessions(terrane, source,
                     {.may_begin = true,
                      .lock_seconds = kSecondsForTheLock,
                      .tell = hooks.tell,
                      .stored = hooks.stored,
                      .interrupted = hooks.interrupted});
}

absl::StatusOr<State> Ask(client::Client& terrane, Source& source, Wish::Kind kind, const ToolHooks& hooks) {
  RecordStore store(terrane, source.names());
  TERRANE_ASSIGN_OR_RETURN(const Record first, store.Read());
  TERRANE_RETURN_IF_ERROR(source.Check(first.state));
  if (kind == Wish::Kind::kFinish && (!first.state.CopiesToTerrane() || first.state.forced_back)) {
    const char* const label =
        first.state.forced_back ? "create this trigger if MySQL lacks it: " : "this trigger stays dropped: ";
    for (const SavedTrigger& trigger : first.state.triggers) hooks.tell(label + trigger.definition);
  }
  const Wish wish{kind, RandomNumber()};
  while (true) {
    absl::StatusOr<Record> record = store.Read();
    if (kind == Wish::Kind::kFinish && absl::IsNotFound(record.status())) return State();
    TERRANE_RETURN_IF_ERROR(record.status());
    const State& state = record->state;
    const bool is_taken = state.answered == wish.id;
    if (is_taken && state.settled && !state.forced_back)
      return state.refusal.empty() ? absl::StatusOr<State>(state) : FailedPrecondition(state.refusal);
    if (hooks.interrupted()) {
      if (record->wish.id == wish.id) TERRANE_RETURN_IF_ERROR(store.SetWish({}));
      return absl::CancelledError("interrupted. `terrane cutover status` tells whether the tool had already begun");
    }
    TERRANE_ASSIGN_OR_RETURN(const bool is_running, source.IsToolRunning());
    if (!is_running) {
      const absl::Status status =
          RunSessions(terrane, source,
                      {.wish = wish, .tell = hooks.tell, .stored = hooks.stored, .interrupted = hooks.interrupted});
      const bool is_finished = kind == Wish::Kind::kFinish && absl::IsNotFound(status);
      if (!absl::IsAlreadyExists(status) && !is_finished) TERRANE_RETURN_IF_ERROR(status);
      continue;
    }
    if (!is_taken && state.rules != 0 && state.rules != source.names().rules)
      return FailedPrecondition("the running tool has another ", state.NameOfFile(),
                                " than this file. Start `terrane cutover run` again");
    // The wish of another command goes first.
    const bool is_free = record->wish.kind == Wish::Kind::kNone || record->wish.id == state.answered;
    if (!is_taken && is_free) TERRANE_RETURN_IF_ERROR(store.SetWish(wish));
    hooks.stored(state);
    std::this_thread::sleep_for(kBetweenLooks);
  }
}

}  // namespace terrane::cutover
