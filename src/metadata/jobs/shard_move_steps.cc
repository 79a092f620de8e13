#include "metadata/jobs/shard_move_steps.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "metadata/jobs/shard_move_plan.h"
#include "metadata/state/jobs.h"
#include "metadata/state/resharding.h"
#include "migration/ranges.h"
#include "migration/stages.h"

namespace terrane::metadata {
namespace {

// The settings `migration.*` decide how many of them work. More would only make the state longer.
constexpr int kMostRegisteredMoves = 32;
// Switches at the same time would lengthen each other's pauses.
constexpr int kMostRollbacksAtOnce = 4;
constexpr std::chrono::seconds kAfterAnAbortedMove(5);

class ShardMoveStepper {
 public:
  ShardMoveStepper(const State& state, const v1::Job& job, WallTime now) : state_(state), job_(job), now_(now) {
    for (auto one = state.migrations().upper_bound(job.id()); one != state.migrations().end(); ++one) {
      if (one->second.job() == job.id()) Note(one->second);
    }
  }

  ShardMoveSteps Run() && {
    if (HasEnded(job_)) return {};
    if (state_.IsRemoved(job_.source())) {
      // That only closes the window if all chunks have moved.
      const bool has_moved = job_.stage() == v1::Job::REVERSIBLE || job_.stage() == v1::Job::FINISHING;
      Advance(has_moved ? v1::Job::DONE : v1::Job::FAILED, StrCat("shard ", job_.source(), " was removed"));
    } else if (job_.stage() == v1::Job::MOVING) {
      MoveAway();
    } else if (job_.stage() == v1::Job::ROLLING_BACK) {
      MoveBack();
    } else if (job_.stage() == v1::Job::FINISHING) {
      if (open_.empty()) Advance(v1::Job::DONE);
    } else if (now_.count() >= job_.reversible_until_ms() && std::ranges::none_of(open_, Stands)) {
      Advance(v1::Job::FINISHING);
    }
    if (IsPaused(job_) && !state_.IsRemoved(job_.source())) steps_.commands.clear();
    return std::move(steps_);
  }

 private:
  static bool Stands(const v1::Migration* move) { return migration::WaitsForWish(*move) && !move->abort_requested(); }

  void Note(const v1::Migration& move) {
    const migration::Stage stage = migration::StageOf(move);
    // A freed chunk no longer depends on the shard that has not confirmed the end.
    if (!migration::IsEnded(stage) && !move.chunk_freed()) open_.push_back(&move);
    if (move.reverses() != 0) return;
    if (migration::BeforeCommit(stage)) ++registered_;
    const bool is_aborted = stage == migration::Stage::kAborting || stage == migration::Stage::kAborted;
    if (!is_aborted || move.id() < job_.first_unjudged_move()) return;
    if (migration::HasFailedItsProof(move)) failed_proof_ = &move;
    if (now_ - WallTime(move.stage_since_ms()) < std::chrono::minutes(1))
      steps_.waits = StrCat("move ", move.id(), " was aborted, and is tried again: ", move.reason());
  }

  void Advance(v1::Job::Stage to, std::string reason = "") {
    v1::JobChange::Advance& advance = *steps_.commands.emplace_back().mutable_change_job()->mutable_advance();
    advance.set_id(job_.id());
    advance.set_from(job_.stage());
    advance.set_to(to);
    advance.set_reason(std::move(reason));
  }

  // A copy that differs points to a bad disk or program, so a person decides whether to go on.
  bool PausesAfterFailedProof() {
    if (failed_proof_ == nullptr) return false;
    v1::JobChange::Steer& steer = *steps_.commands.emplace_back().mutable_change_job()->mutable_steer();
    steer.set_id(job_.id());
    steer.set_wish(v1::PAUSE_JOB);
    steer.set_reason(StrCat("move ", failed_proof_->id(), " has failed its proof: ", failed_proof_->reason()));
    return true;
  }

  // The chunks that begin in the part's range.
  std::vector<const v1::Chunk*> ChunksOf(const v1::Job::Part& part) const {
    std::vector<const v1::Chunk*> chunks;
    const State::CollectionEntry* const entry = state_.FindCollection(CollectionId(part.collection_id()));
    if (entry == nullptr || entry->record.state() != v1::Collection::READY) return chunks;
    const KeyRange range = migration::FromProto(part.range());
    for (auto one = entry->chunks.lower_bound(range.min); one != entry->chunks.end() && range.Contains(one->first);
         ++one)
      chunks.push_back(&one->second);
    return chunks;
  }

  void Register(const v1::Chunk& chunk, const std::string& target) {
    const v1::Collection& collection = state_.FindCollection(CollectionId(chunk.collection_id()))->record;
    if (const v1::Migration* const move = state_.FindMigration(chunk.migration_id())) {
      if (move->job() != job_.id()) {
        const uint64_t id = move->reverses() != 0 ? move->reverses() : move->id();
        steps_.waits = StrCat("a chunk of ", collection.name(), " is in move ", id, " (terrane move show ", id, ")");
      } else if (!move->reason().empty() && steps_.waits.empty()) {
        steps_.waits = StrCat("move ", move->id(), ": ", move->reason());
      }
      return;
    }
    if (collection.state() != v1::Collection::READY ||
        (IsBeingResharded(collection) && !collection.resharding().by_balancer())) {
      steps_.waits = StrCat(collection.name(), " is being ", IsBeingResharded(collection) ? "resharded" : "created");
      return;
    }
    if (target.empty()) {
      steps_.waits =
          StrCat("no target takes a chunk of ", collection.name(), ": each drains, is removed or lacks its zone");
      return;
    }
    const bool rests = !steps_.waits.empty() && now_ - WallTime(chunk.moved_ms()) < kAfterAnAbortedMove;
    if (rests || registered_ >= kMostRegisteredMoves) return;
    ++registered_;
    v1::MetadataCommand::StartMigration& start = *steps_.commands.emplace_back().mutable_start_migration();
    start.set_collection_id(chunk.collection_id());
    *start.mutable_range() = chunk.range();
    start.set_expected_token(chunk.token());
    start.set_target(target);
    start.set_max_pause_ms(job_.max_pause_ms());
    start.set_job(job_.id());
    // The job closes all windows together.
    if (target != job_.source()) start.set_reversible_ms(kLongestWindow.count());
  }

  // The planned target, or else another one. Empty: there is none.
  std::string TargetOf(const v1::Chunk& chunk, const std::string& planned) const {
    std::vector<std::string> targets = TargetsFor(state_, job_, chunk);
    std::erase(targets, job_.source());
    if (std::ranges::contains(targets, planned)) return planned;
    return targets.empty() ? "" : targets.front();
  }

  void MoveAway() {
    std::set<const v1::Chunk*> planned;
    for (const v1::Job::Part& part : job_.plan()) {
      std::vector<const v1::Chunk*> chunks = ChunksOf(part);
      std::erase_if(chunks, [this](const v1::Chunk* chunk) { return chunk->shard() != job_.source(); });
      steps_.chunks_left += chunks.empty() ? 0 : 1;
      steps_.bytes_left += chunks.empty() ? 0 : part.bytes();
      planned.insert(chunks.begin(), chunks.end());
      for (const v1::Chunk* const chunk : chunks) Register(*chunk, TargetOf(*chunk, part.target()));
    }
    // Others come last, so that new collections follow their databases.
    const bool has_others = planned.empty() && EmptiesSource(job_) && MoveOthersAway();
    if (failed_proof_ != nullptr) steps_.commands.clear();
    const auto switches = [](const v1::Migration* move) {
      return move->reverses() == 0 && move->stage() <= v1::Migration::COMMITTED;
    };
    if (!PausesAfterFailedProof() && planned.empty() && !has_others && std::ranges::none_of(open_, switches))
      Advance(v1::Job::REVERSIBLE);
  }

  // Chunks that have come to the source since the plan was made. Returns whether there are any.
  bool MoveOthersAway() {
    if (!state_.ChunksOfShards().contains(job_.source())) return false;
    bool has_any = false;
    for (const auto& [id, entry] : state_.collections()) {
      if (entry.record.state() == v1::Collection::DROPPING) continue;
      for (const auto& [min, chunk] : entry.chunks) {
        if (chunk.shard() != job_.source()) continue;
        has_any = true;
        Register(
            chunk,
            TargetOf(chunk, entry.record.unsharded() ? state_.HomeOfDatabase(DatabaseOf(entry.record.name())) : ""));
      }
    }
    return has_any;
  }

  void MoveBack() {
    auto switching = std::ranges::count(open_, v1::Migration::ROLLBACK, &v1::Migration::wish);
    for (const v1::Migration* const back : open_) {
      if (!Stands(back) || switching >= kMostRollbacksAtOnce) continue;
      ++switching;
      v1::MetadataCommand::WishWayBack& wish = *steps_.commands.emplace_back().mutable_wish_way_back();
      wish.set_id(back->reverses());
      wish.set_wish(v1::Migration::ROLLBACK);
    }
    for (const v1::Job::Part& part : job_.plan()) {
      std::vector<const v1::Chunk*> chunks = ChunksOf(part);
      std::erase_if(chunks, [this](const v1::Chunk* chunk) { return chunk->shard() == job_.source(); });
      steps_.chunks_left += chunks.empty() ? 0 : 1;
      steps_.bytes_left += chunks.empty() ? 0 : part.bytes();
      // One whose window has closed early is copied back.
      for (const v1::Chunk* const chunk : chunks) Register(*chunk, job_.source());
    }
    if (failed_proof_ != nullptr) steps_.commands.clear();
    if (!PausesAfterFailedProof() && steps_.chunks_left == 0 && open_.empty()) Advance(v1::Job::ROLLED_BACK);
  }

  const State& state_;
  const v1::Job& job_;
  const WallTime now_;
  std::vector<const v1::Migration*> open_;  // the job's moves and ways back that have not ended
  int registered_ = 0;                      // its moves before their commit
  const v1::Migration* failed_proof_ = nullptr;
  ShardMoveSteps steps_;
};

}  // namespace

ShardMoveSteps NextSteps(const State& state, const v1::Job& job, WallTime now) {
  return ShardMoveStepper(state, job, now).Run();
}

}  // namespace terrane::metadata
