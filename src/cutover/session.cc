#include "cutover/session.h"

#include <thread>

#include "cutover/catalog.h"
#include "cutover/reopen.h"
#include "cutover/server_checks.h"
#include "cutover/terrane_gate.h"
#include "document/builder.h"

namespace terrane::cutover {
namespace {

constexpr std::chrono::milliseconds kShortestRound(100);
// If the last rounds take longer, the tool opens the old side again.
constexpr std::chrono::seconds kLongestLastRounds(10);
// A swap of unique values may need a second round.
constexpr int kRoundsForProblems = 3;
constexpr std::chrono::seconds kLongestLag(5);
constexpr std::chrono::seconds kBetweenLooksAtTriggers(1);
constexpr std::chrono::minutes kSessionPatience(2);

int64_t WallMs() {
  return Clock::System()->Wall().count();
}

// After these errors, the side that was open can simply stay open.
bool IsRefusal(const absl::Status& status) {
  return absl::IsDeadlineExceeded(status) || absl::IsPermissionDenied(status) || absl::IsFailedPrecondition(status);
}

class Session {
 public:
  Session(Sides sides, const relational::Mapping& mapping, const SessionOptions& options, Marker& marker, Record record)
      : sides_(sides),
        mapping_(mapping),
        options_(options),
        marker_(marker),
        store_(sides.terrane, mapping),
        tool_(record.tool),
        state_(std::move(record.state)),
        gate_(sides.mysql, marker, sides.model),
        rounds_(sides, mapping, &marker, &state_, options.tell) {}

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(CheckMappingOf(state_, mapping_));
    absl::Status status = RunRounds();
    if (status.ok() || MayPass(status) || state_.phase != Phase::kSwitching) return status;
    // No later session would get further, so MySQL opens again. A failed round may have left the state half changed.
    if (absl::StatusOr<Record> stored = store_.Read();
        stored.ok() && stored->state.phase == Phase::kSwitching && stored->tool == tool_) {
      state_ = std::move(stored->state);
      const absl::Status opened = GiveUp(Phase::kFollowing, MessageOf(status));
      if (!opened.ok()) options_.tell(StrCat("MySQL is still closed: ", MessageOf(opened)));
    }
    return status;
  }

 private:
  absl::Status RunRounds() {
    state_.rules = FingerprintOfRules(mapping_);
    const absl::Status prepared = rounds_.Prepare();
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
      TERRANE_RETURN_IF_ERROR(WatchTriggers());
      TERRANE_ASSIGN_OR_RETURN(const bool is_complete, Round());
      const Wish wish = options_.wish.kind != Wish::Kind::kNone ? options_.wish : wish_;
      if (wish.kind == Wish::Kind::kFinish && is_complete) return Finish();
      if (wish.kind != Wish::Kind::kNone && wish.id != state_.answered && is_complete) {
        TERRANE_RETURN_IF_ERROR(Answer(wish));
      } else if (!state_.HasPasses()) {
        std::this_thread::sleep_for(next - Clock::System()->Now());
      }
    }
  }

  absl::Status Begin() {
    const bool finishes = options_.wish.kind == Wish::Kind::kFinish;
    if (!state_.marked || options_.wish.kind == Wish::Kind::kRerun || finishes)
      TERRANE_RETURN_IF_ERROR(marker_.Create());
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    if (rows.closed_by != 0 && rows.closed_by != state_.id)
      return FailedPrecondition("another cutover with the name ", mapping_.name,
                                " has switched these tables, and they are closed");
    TERRANE_RETURN_IF_ERROR(marker_.Claim(tool_));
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
    absl::StatusOr<bool> is_complete = rounds_.Run();
    if (is_complete.ok()) {
      TERRANE_RETURN_IF_ERROR(Store());
    } else if (absl::IsDataLoss(is_complete.status()) && state_.CopiesToTerrane()) {
      const std::string why = StrCat("the log cannot be followed: ", MessageOf(is_complete.status()));
      for (auto& [name, progress] : state_.collections) progress.Restart(why);
      state_.position = {};
      TERRANE_RETURN_IF_ERROR(Store());
      return Aborted(why);
    } else if (state_.token.empty()) {
      TERRANE_RETURN_IF_ERROR(Store());  // or the next session would meet the same dropped collection
    }
    return is_complete;
  }

  // A table that is swapped by RENAME after the switch has no gate.
  absl::Status WatchTriggers() {
    if (state_.phase != Phase::kSwitched || Clock::System()->Now() < next_look_at_triggers_) return absl::OkStatus();
    next_look_at_triggers_ = Clock::System()->Now() + kBetweenLooksAtTriggers;
    TERRANE_ASSIGN_OR_RETURN(const bool is_installed, gate_.IsInstalled());
    return is_installed ? absl::OkStatus() : Settle();
  }

  absl::Status Enter(Phase phase) {
    state_.phase = phase;
    state_.settled = false;
    if (state_.IsClosed()) state_.closed_ms = WallMs();
    TERRANE_RETURN_IF_ERROR(Store());
    options_.tell(StrCat("now ", NameOf(phase)));
    return state_.IsClosed() ? absl::OkStatus() : Settle();
  }

  // Closes one side, and only then opens the other one.
  absl::Status Settle() {
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    if (state_.phase == Phase::kFollowing) {
      TERRANE_RETURN_IF_ERROR(SetTerraneGates(sides_, /*closed=*/true));
      TERRANE_RETURN_IF_ERROR(gate_.Restore(state_.triggers));
      state_.triggers.clear();
      if (rows.closed_by != 0) TERRANE_RETURN_IF_ERROR(marker_.SetGate(0));
    } else {
      TERRANE_ASSIGN_OR_RETURN(const bool is_installed, gate_.IsInstalled());
      if (rows.closed_by == 0 || !is_installed) {
        for (auto& [name, progress] : state_.collections) progress.Redo("MySQL was open after the switch");
        TERRANE_RETURN_IF_ERROR(Store());
        TERRANE_RETURN_IF_ERROR(gate_.Install());
        TERRANE_RETURN_IF_ERROR(gate_.Close(state_.id));
      }
      TERRANE_RETURN_IF_ERROR(gate_.Drop(state_.triggers));
      TERRANE_RETURN_IF_ERROR(SetTerraneGates(sides_, /*closed=*/false));
    }
    if (state_.closed_ms != 0) state_.pause_ms = WallMs() - std::exchange(state_.closed_ms, 0);
    state_.settled = true;
    return Store();
  }

  absl::Status Answer(Wish wish) {
    const bool goes_forward = wish.kind == Wish::Kind::kSwitch;
    const bool goes_back = wish.kind == Wish::Kind::kBack || wish.kind == Wish::Kind::kBackAtOnce;
    const bool moves = goes_forward ? state_.phase == Phase::kFollowing : goes_back && state_.phase == Phase::kSwitched;
    if (moves && wish.kind == Wish::Kind::kBack) {
      // TRUNCATE and cascades pass the gate. Afterwards MySQL decides, so the rows that they took would be lost.
      if (std::exchange(checked_for_, wish.id) != wish.id) {
        for (auto& [name, progress] : state_.collections) progress.Restart("checking MySQL before the way back");
      }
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
      if (ready.ok() && goes_forward) ready = PrepareSwitch();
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
    for (const auto& [name, progress] : state_.collections) {
      if (progress.step != Progress::Step::kDone)
        return FailedPrecondition("the tool is still reading all rows of ", name, " (", progress.reason, ")");
      if (!progress.indexed) return FailedPrecondition("the indexes of ", name, " are not ready yet");
    }
    return problem.empty() ? absl::OkStatus() : FailedPrecondition("there are problem rows, such as ", problem);
  }

  // Under load there may always be some rows that wait for their partner in a swap. They do not last.
  absl::StatusOr<std::string> LastingProblem() {
    const std::string first = state_.FirstProblem();
    for (int round = 0; round < kRoundsForProblems && !first.empty() && state_.FirstProblem() == first; ++round) {
      rounds_.HurryProblems();
      TERRANE_RETURN_IF_ERROR(Round().status());
    }
    return state_.FirstProblem() == first ? first : "";
  }

  absl::Status PrepareSwitch() {
    TERRANE_RETURN_IF_ERROR(RefuseFindings(CheckRights(sides_.mysql, sides_.model, mapping_.source.database),
                                           Finding::Level::kBeforeSwitch));
    TERRANE_RETURN_IF_ERROR(gate_.CheckNoOtherGate());
    TERRANE_ASSIGN_OR_RETURN(std::vector<SavedTrigger> triggers, gate_.OwnTriggers());
    for (const SavedTrigger& trigger : triggers) TERRANE_RETURN_IF_ERROR(marker_.Vouch(trigger));
    TERRANE_RETURN_IF_ERROR(gate_.Install());
    TERRANE_RETURN_IF_ERROR(gate_.TryDefiners());
    state_.triggers = std::move(triggers);
    return absl::OkStatus();
  }

  // No side takes writes now. Returns why both sides are not equal; empty if they are.
  absl::StatusOr<std::string> LastRounds() {
    MonotonicTime end = MonotonicTime::max();
    for (int with_problems = 0; Clock::System()->Now() < end;) {
      TERRANE_ASSIGN_OR_RETURN(const bool is_complete, Round());
      end = std::min(end, Clock::System()->Now() + kLongestLastRounds);
      if (!is_complete || state_.HasPasses()) continue;
      const std::string problem = state_.FirstProblem();
      if (problem.empty()) return problem;
      if (++with_problems == kRoundsForProblems) return "there are problem rows, such as " + problem;
    }
    return StrCat("the last rounds took more than ", kLongestLastRounds.count(), " s");
  }

  absl::Status GiveUp(Phase back_to, std::string_view why) {
    state_.refusal = why;
    options_.tell(StrCat("giving up: ", why));
    return Enter(back_to);
  }

  absl::Status EndSwitch() {
    TERRANE_RETURN_IF_ERROR(SetTerraneGates(sides_, /*closed=*/true));  // with this tool's number
    absl::Status status = gate_.Install();
    if (status.ok()) status = gate_.Close(state_.id);
    if (status.ok()) status = gate_.Drop(state_.triggers);
    if (IsRefusal(status)) return GiveUp(Phase::kFollowing, MessageOf(status));
    TERRANE_RETURN_IF_ERROR(status);
    options_.tell("MySQL is closed");
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, LastRounds());
    if (!obstacle.empty()) return GiveUp(Phase::kFollowing, obstacle);
    TERRANE_RETURN_IF_ERROR(WriteCounters());
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    state_.number = rows.number;
    return Enter(Phase::kSwitched);
  }

  absl::Status WriteCounters() {
    using document::Builder;
    const std::string counters = StrCat(mapping_.database, ".", relational::kCountersCollection);
    for (const relational::TableShape* shape : sides_.model.MappedTables()) {
      TERRANE_ASSIGN_OR_RETURN(const int64_t next, NextAutoIncrement(sides_.mysql, shape->table));
      if (next == 0) continue;
      TERRANE_RETURN_IF_ERROR(EnsureCollection(sides_.terrane, counters));
      TERRANE_RETURN_IF_ERROR(sides_.terrane
                                  .Update(counters, Builder().Append("_id", shape->table.name.table).Finish(),
                                          Builder().Append("$max", Builder().Append("next", next)).Finish(),
                                          {.upsert = true})
                                  .status());
    }
    return absl::OkStatus();
  }

  absl::Status EndWayBack() {
    const absl::Status closed = SetTerraneGates(sides_, /*closed=*/true);
    if (absl::IsFailedPrecondition(closed)) return GiveUp(Phase::kSwitched, MessageOf(closed));
    TERRANE_RETURN_IF_ERROR(closed);
    options_.tell("Terrane is closed");
    TERRANE_ASSIGN_OR_RETURN(const std::string obstacle, LastRounds());
    if (!obstacle.empty()) return GiveUp(Phase::kSwitched, obstacle);
    const absl::Status restored = gate_.Restore(state_.triggers);
    if (IsRefusal(restored)) return GiveUp(Phase::kSwitched, MessageOf(restored));
    TERRANE_RETURN_IF_ERROR(restored);
    // MySQL has rounded values, and documents may have their fields in another order.
    for (auto& [name, progress] : state_.collections) progress.Restart("the way back has ended");
    state_.position = {};
    return Enter(Phase::kFollowing);
  }

  // After the switch, MySQL stays closed. Before it, Terrane does.
  absl::Status Finish() {
    const bool is_switched = state_.phase == Phase::kSwitched;
    if (!is_switched) {
      TERRANE_RETURN_IF_ERROR(gate_.Uninstall());
      options_.tell("the collections stay closed to writes; `terrane collection open NAME` opens one");
    }
    TERRANE_RETURN_IF_ERROR(marker_.Remove(/*keep_gate=*/is_switched));
    return store_.Remove();
  }

  const Sides sides_;
  const relational::Mapping& mapping_;
  const SessionOptions& options_;
  Marker& marker_;
  RecordStore store_;
  const int64_t tool_;
  State state_;
  Gate gate_;
  Rounds rounds_;
  Wish wish_;  // as of the last write of the state
  int slow_rounds_ = 0;
  int64_t checked_for_ = 0;  // the wish to go back for which the passes were begun
  MonotonicTime next_look_at_triggers_ = Clock::System()->Now() + kBetweenLooksAtTriggers;
};

}  // namespace

absl::Status RunSession(client::Client& terrane, const relational::Mapping& mapping, const SessionOptions& options,
                        int64_t* tool) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<Connection> mysql, Connection::Open(mapping.source, kSessionPatience));
  Marker marker(*mysql, mapping);
  TERRANE_RETURN_IF_ERROR(marker.Lock(options.lock_seconds));
  TERRANE_ASSIGN_OR_RETURN(const relational::Model model, LoadModel(*mysql, mapping, /*cascades=*/true));
  TERRANE_RETURN_IF_ERROR(RefuseFindings(CheckLog(*mysql, model), Finding::Level::kBeforeRun));
  TERRANE_RETURN_IF_ERROR(
      RefuseFindings(CheckRights(*mysql, model, mapping.source.database), Finding::Level::kBeforeRun));
  TERRANE_ASSIGN_OR_RETURN(const int64_t least, GreatestGateNumber(terrane, model));
  TERRANE_ASSIGN_OR_RETURN(Record record,
                           RecordStore(terrane, mapping).TakeOver(options.may_begin && *tool == 0, least));
  *tool = record.tool;
  const Sides sides{*mysql, terrane, model, static_cast<uint64_t>(record.tool)};
  absl::Status status = Session(sides, mapping, options, marker, std::move(record)).Run();
  if (!absl::IsFailedPrecondition(status)) return status;
  // A SELECT fails if its table was altered after the marker.
  TERRANE_RETURN_IF_ERROR(CheckModel(*mysql, mapping, model));
  return status;
}

}  // namespace terrane::cutover
