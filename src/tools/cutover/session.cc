#include "tools/cutover/session.h"

#include <thread>

#include "common/base/clock.h"
#include "tools/cutover/forced_back.h"
#include "tools/cutover/reopen.h"

namespace terrane::cutover {
namespace {

constexpr std::chrono::milliseconds kShortestRound(100);
// If the last rounds take longer, the tool opens the old side again.
constexpr std::chrono::seconds kLongestLastRounds(10);
// A swap of unique values may need a second round.
constexpr int kRoundsForProblems = 3;
constexpr std::chrono::seconds kLongestLag(5);
constexpr std::chrono::seconds kBetweenLooksAtSource(1);

int64_t WallMs() {
  return Clock::System()->Wall().count();
}

// After these errors, the side that was open can simply stay open.
bool IsRefusal(const absl::Status& status) {
  return absl::IsDeadlineExceeded(status) || absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status);
}

class Session {
 public:
  Session(client::Client& terrane, Source& source, Link& link, const SessionOptions& options, Record record)
      : source_(source),
        link_(link),
        options_(options),
        store_(terrane, source.names()),
        tool_(record.tool),
        state_(std::move(record.state)) {}

  absl::Status Run() {
    absl::Status status = RunRounds();
    if (status.ok() || MayPass(status) || state_.phase != Phase::kSwitching) return status;
    // No later session would get further, so the source opens again. A failed round may have left the state half changed.
    if (absl::StatusOr<Record> stored = store_.Read();
        stored.ok() && stored->state.phase == Phase::kSwitching && stored->tool == tool_) {
      state_ = std::move(stored->state);
      const absl::Status opened = GiveUp(Phase::kFollowing, MessageOf(status));
      if (!opened.ok()) options_.tell(StrCat(state_.source, " is still closed: ", MessageOf(opened)));
    }
    return status;
  }

 private:
  absl::Status RunRounds() {
    state_.rules = source_.names().rules;
    const absl::Status prepared = link_.Prepare({tool_, &state_, [this] { return Store(); }, options_.tell});
    // A switched collection was dropped or resharded, so nothing can be copied any more.
    if (absl::IsFailedPrecondition(prepared) && state_.phase == Phase::kSwitched &&
        options_.wish.kind == Wish::Kind::kFinish)
      return Finish();
    TERRANE_RETURN_IF_ERROR(prepared);
    TERRANE_RETURN_IF_ERROR(Begin());
    while (true) {
      const MonotonicTime next = Clock::System()->Now() + kShortestRound;
      if (state_.IsClosed()) TERRANE_RETURN_IF_ERROR(state_.phase == Phase::kSwitching ? EndSwitch() : EndWayBack());
      const bool is_done = options_.wish.kind != Wish::Kind::kNone && state_.answered == options_.wish.id;
      if (is_done || options_.interrupted()) {
        state_.stopped = true;
        TERRANE_RETURN_IF_ERROR(Store());
        return is_done ? absl::OkStatus() : absl::CancelledError("interrupted");
      }
      TERRANE_RETURN_IF_ERROR(WatchSource());
      TERRANE_ASSIGN_OR_RETURN(const bool is_complete, Round());
      const Wish wish = options_.wish.kind != Wish::Kind::kNone ? options_.wish : wish_;
      if (wish.kind == Wish::Kind::kFinish && is_complete) return Finish();
      if (wish.kind != Wish::Kind::kNone && wish.id != state_.answered && is_complete) {
        TERRANE_RETURN_IF_ERROR(Answer(wish));
      } else {
        std::this_thread::sleep_for(next - Clock::System()->Now());
      }
    }
  }

  absl::Status Begin() {
    TERRANE_RETURN_IF_ERROR(link_.Claim(options_.wish.kind));
    state_.marked = true;
    state_.stopped = false;
    TERRANE_RETURN_IF_ERROR(Store());
    return state_.IsClosed() ? absl::OkStatus() : Settle();
  }

  absl::Status Store() {
    state_.stored_ms = WallMs();
    TERRANE_ASSIGN_OR_RETURN(wish_, store_.Store(tool_, state_));
    options_.stored(state_);
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Round() {
    TERRANE_ASSIGN_OR_RETURN(const bool is_complete, link_.Round());
    TERRANE_RETURN_IF_ERROR(Store());
    return is_complete;
  }

  absl::Status WatchSource() {
    if (state_.phase != Phase::kSwitched || Clock::System()->Now() < next_look_at_source_) return absl::OkStatus();
    next_look_at_source_ = Clock::System()->Now() + kBetweenLooksAtSource;
    TERRANE_ASSIGN_OR_RETURN(const bool is_closed, link_.IsStillClosed());
    return is_closed ? absl::OkStatus() : Settle();
  }

  absl::Status Enter(Phase phase) {
    state_.phase = phase;
    state_.settled = false;
    if (state_.IsClosed()) state_.closed_ms = WallMs();
    TERRANE_RETURN_IF_ERROR(Store());
    options_.tell(StrCat("now ", NameOf(phase)));
    return state_.IsClosed() ? absl::OkStatus() : Settle();
  }

  absl::Status SetGates(bool closed) { return source_.SetGates(state_, tool_, closed); }

  // Closes one side, and only then opens the other one.
  absl::Status Settle() {
    if (state_.phase == Phase::kFollowing) {
      TERRANE_RETURN_IF_ERROR(SetGates(/*closed=*/true));
      TERRANE_RETURN_IF_ERROR(link_.Open());
    } else {
      TERRANE_RETURN_IF_ERROR(link_.KeepClosed());
      TERRANE_RETURN_IF_ERROR(SetGates(/*closed=*/false));
    }
    if (state_.closed_ms != 0) state_.pause_ms = WallMs() - std::exchange(state_.closed_ms, 0);
    state_.settled = true;
    return Store();
  }

  absl::Status Answer(Wish wish) {
    const bool goes_forward = wish.kind == Wish::Kind::kSwitch;
    const bool goes_back = wish.kind == Wish::Kind::kBack || wish.kind == Wish::Kind::kBackAtOnce;
    const bool moves = goes_forward ? state_.phase == Phase::kFollowing : goes_back && state_.phase == Phase::kSwitched;
    if (moves && wish.kind == Wish::Kind::kBack && link_.MayChangeUnseen()) {
      // Afterwards the source decides, so what it has lost would be lost on both sides.
      if (std::exchange(checked_for_, wish.id) != wish.id)
        state_.RestartPasses(StrCat("checking ", state_.source, " before the way back"));
      if (state_.HasPasses()) return absl::OkStatus();
    }
    // The pause would be as long as the round. The next one is shorter.
    if (moves && WallMs() - state_.equal_ms > std::chrono::milliseconds(kLongestLag).count() &&
        ++slow_rounds_ < kRoundsForProblems)
      return absl::OkStatus();
    slow_rounds_ = 0;
    absl::Status ready;
    if (moves) {
      TERRANE_ASSIGN_OR_RETURN(const std::string problem, LastingProblem());
      ready = CheckEqual(problem);
      if (ready.ok() && goes_forward) ready = link_.PrepareSwitch();
    }
    if (!ready.ok() && !IsRefusal(ready)) return ready;
    state_.answered = wish.id;
    state_.refusal = MessageOf(ready);
    if (wish.kind == Wish::Kind::kRerun) {
      for (auto& [name, progress] : state_.collections) {
        progress.Restart("rerun");
        progress.indexed = progress.indexed && !state_.CopiesToTerrane();
      }
    }
    return moves && ready.ok() ? Enter(goes_forward ? Phase::kSwitching : Phase::kGoingBack) : Store();
  }

  absl::Status CheckEqual(const std::string& problem) const {
    if (!state_.obstacles.empty()) return FailedPrecondition(state_.obstacles.front());
    for (const auto& [name, progress] : state_.collections) {
      if (progress.step != Progress::Step::kDone)
        return FailedPrecondition("the tool is still reading all ", state_.Unit(), "s of ", name, " (", progress.reason,
                                  ")");
      if (!progress.indexed) return FailedPrecondition("the indexes of ", name, " are not ready yet");
    }
    return problem.empty() ? absl::OkStatus() : FailedPrecondition(ProblemText(problem));
  }

  std::string ProblemText(const std::string& problem) const {
    return state_.obstacles.empty() ? StrCat("there are problem ", state_.Unit(), "s, such as ", problem) : problem;
  }

  // Under load there may always be some rows that wait for their partner in a swap. They do not last.
  absl::StatusOr<std::string> LastingProblem() {
    const std::string first = state_.FirstProblem();
    for (int round = 0; round < kRoundsForProblems && !first.empty() && state_.FirstProblem() == first; ++round) {
      link_.HurryProblems();
      TERRANE_RETURN_IF_ERROR(Round().status());
    }
    return state_.FirstProblem() == first ? first : "";
  }

  // No side takes writes now. Returns why both sides are not equal; empty if they are.
  absl::StatusOr<std::string> LastRounds() {
    MonotonicTime end = MonotonicTime::max();
    for (int with_problems = 0; Clock::System()->Now() < end;) {
      TERRANE_ASSIGN_OR_RETURN(const bool is_complete, Round());
      end = std::min(end, Clock::System()->Now() + kLongestLastRounds);
      if (!is_complete || state_.HasPasses()) continue;
      std::string problem = state_.FirstProblem();
      if (problem.empty()) return problem;
      if (++with_problems == kRoundsForProblems) return ProblemText(problem);
    }
    return StrCat("the last rounds took more than ", kLongestLastRounds.count(), " s");
  }

  absl::Status GiveUp(Phase back_to, std::string_view why) {
    state_.refusal = why;
    options_.tell(StrCat("giving up: ", why));
    return Enter(back_to);
  }

  absl::Status EndSwitch() {
    TERRANE_RETURN_IF_ERROR(SetGates(/*closed=*/true));  // with this tool's number
    const absl::Status closed = link_.Close();
    if (IsRefusal(closed)) return GiveUp(Phase::kFollowing, MessageOf(closed));
    TERRANE_RETURN_IF_ERROR(closed);
    options_.tell(state_.source + " is closed");
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, LastRounds());
    if (!obstacle.empty()) return GiveUp(Phase::kFollowing, obstacle);
    const absl::Status ended = link_.EndSwitch();
    if (absl::IsFailedPrecondition(ended)) return GiveUp(Phase::kFollowing, MessageOf(ended));
    TERRANE_RETURN_IF_ERROR(ended);
    return Enter(Phase::kSwitched);
  }

  absl::Status EndWayBack() {
    const absl::Status closed = SetGates(/*closed=*/true);
    if (absl::IsFailedPrecondition(closed)) return GiveUp(Phase::kSwitched, MessageOf(closed));
    TERRANE_RETURN_IF_ERROR(closed);
    options_.tell("Terrane is closed");
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, LastRounds());
    if (!obstacle.empty()) return GiveUp(Phase::kSwitched, obstacle);
    const absl::Status ended = link_.EndWayBack();
    if (IsRefusal(ended)) return GiveUp(Phase::kSwitched, MessageOf(ended));
    TERRANE_RETURN_IF_ERROR(ended);
    return Enter(Phase::kFollowing);
  }

  // After the switch, the source stays closed. Before it, Terrane does.
  absl::Status Finish() {
    const bool is_switched = state_.phase == Phase::kSwitched;
    TERRANE_RETURN_IF_ERROR(link_.Finish(is_switched));
    if (!is_switched)
      options_.tell(
          "the collections stay closed to writes; `terrane collection open NAME` opens one, or those of a database");
    return store_.Remove();
  }

  Source& source_;
  Link& link_;
  const SessionOptions& options_;
  RecordStore store_;
  const int64_t tool_;
  State state_;
  Wish wish_;  // as of the last write of the state
  int slow_rounds_ = 0;
  int64_t checked_for_ = 0;  // the wish to go back for which the passes were begun
  MonotonicTime next_look_at_source_ = Clock::System()->Now() + kBetweenLooksAtSource;
};

absl::Status EndAfterForcedBack(BothSides sides, const SessionOptions& options, const Record& record) {
  TERRANE_RETURN_IF_ERROR(CloseAfterForcedBack(sides, record.tool, record.state));
  const std::string news = StrCat("the cutover was forced back to ", record.state.source,
                                  ". Terrane is closed to writes, and keeps its documents");
  if (options.wish.kind != Wish::Kind::kFinish)
    return FailedPrecondition(news, ". `terrane cutover compare` shows what differs, and `finish` ends the cutover");
  options.tell(news);
  return RecordStore(sides.terrane, sides.source.names()).Remove();
}

}  // namespace

absl::Status RunSession(client::Client& terrane, Source& source, const SessionOptions& options, int64_t* tool) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<Link> link, source.Lock(options.lock_seconds));
  TERRANE_ASSIGN_OR_RETURN(const int64_t least, link->GreatestGateNumber());
  TERRANE_ASSIGN_OR_RETURN(Record record,
                           RecordStore(terrane, source.names()).TakeOver(options.may_begin && *tool == 0, least));
  *tool = record.tool;
  TERRANE_RETURN_IF_ERROR(source.Check(record.state));
  TERRANE_ASSIGN_OR_RETURN(const bool is_fenced, link->WasForcedBack(record.state));
  if (is_fenced || record.state.forced_back) return EndAfterForcedBack({terrane, source}, options, record);
  return link->Explain(Session(terrane, source, *link, options, std::move(record)).Run());
}

}  // namespace terrane::cutover
