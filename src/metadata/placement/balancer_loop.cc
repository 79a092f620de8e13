#include "metadata/placement/balancer_loop.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "balancer/explanation.h"
#include "common/logging.h"
#include "common/random.h"
#include "common/status.h"
#include "metadata/node.h"
#include "metadata/placement/lost_chunks.h"
#include "migration/limits.h"
#include "migration/ranges.h"
#include "rpc/status.h"

namespace terrane::metadata {
namespace {

using balancer::Step;

constexpr std::chrono::milliseconds kBetweenBusyRounds(250);
constexpr std::chrono::milliseconds kBetweenIdleRounds(1000);
// The balancer takes at most a tenth of a core.
constexpr int kPauseForEachRound = 10;
// Operators add shards one after the other. And a new leader knows no loads of chunks that have just moved.
constexpr std::chrono::seconds kTimeToSettle(5);
constexpr std::chrono::seconds kTimeForAStep(5);
constexpr std::chrono::hours kTimeForASplit(1);

std::chrono::nanoseconds TimeOfThisThread() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

std::string NoteOf(const Survey& survey, const Step& step) {
  return StrCat(survey.NameOf(step.chunk), " ", balancer::Describe(survey.snapshot, survey.policy, step));
}

}  // namespace

void BalancerLoop::Start() {
  thread_ = std::thread([this] { Run(); });
}

void BalancerLoop::BeginStop() {
  std::lock_guard lock(mutex_);
  stopping_ = true;
  wake_.notify_all();
}

void BalancerLoop::Stop() {
  BeginStop();
  if (thread_.joinable()) thread_.join();
  splitters_.Stop();
}

void BalancerLoop::Poke() {
  std::lock_guard lock(mutex_);
  poked_ = true;
  wake_.notify_all();
}

std::vector<std::string> BalancerLoop::Warnings() const {
  std::lock_guard lock(mutex_);
  return warnings_;
}

void BalancerLoop::Run() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    poked_ = false;
    lock.unlock();
    const std::chrono::nanoseconds began = TimeOfThisThread();
    const bool busy = Round();
    const std::chrono::nanoseconds took = TimeOfThisThread() - began;
    lock.lock();
    wake_.wait_for(lock, kPauseForEachRound * took, [this] { return stopping_; });
    wake_.wait_for(lock, busy ? kBetweenBusyRounds : kBetweenIdleRounds, [this] { return stopping_ || poked_; });
  }
}

bool BalancerLoop::Round() {
  std::vector<std::string> warnings;
  const absl::Cleanup publish = [&] {
    std::lock_guard lock(mutex_);
    warnings_ = std::move(warnings);
  };
  if (!node_.CheckLeader().ok()) return false;
  const bool replaces = ReplaceLostChunks(node_);
  const bool works = PolicyOf(node_).Works(node_.clock()->Wall());
  const bool drains = node_.Read([](const State& state) {
    return std::ranges::any_of(state.shards(), [&](const auto& shard) {
      return shard.second.has_drain() && state.ChunksOfShards().contains(shard.first);
    });
  });
  if (!works && !drains) return replaces;
  absl::StatusOr<Survey> survey = surveyor_.Take(node_.clock()->Now() + kTimeForAStep);
  if (!survey.ok()) return false;
  WaitForNewShards(&*survey);
  const balancer::Plan plan = balancer::MakePlan(survey->snapshot, survey->policy,
                                                 works ? balancer::Scope::kEverything : balancer::Scope::kDrains);
  warnings = survey->Warnings(plan);
  return BeginSteps(*survey, plan) || replaces;
}

void BalancerLoop::WaitForNewShards(Survey* survey) {
  const Term term = node_.log().Leader().term;
  bool is_new = std::exchange(term_, term) != term;
  for (const v1::Shard& shard : survey->shards) is_new = known_shards_.insert(shard.name()).second || is_new;
  if (is_new) settled_at_ = node_.clock()->Now() + kTimeToSettle;
  if (node_.clock()->Now() < settled_at_) survey->snapshot.unsettled = "a shard or the metadata leader is new";
}

bool BalancerLoop::BeginSteps(const Survey& survey, const balancer::Plan& plan) {
  migration::MoveCounts running;
  for (const v1::Migration& move : survey.open_moves) {
    if (move.reverses() == 0 && migration::BeforeCommit(migration::StageOf(move))) running.Add(move);
  }
  bool has_begun = false;
  for (const Step& step : plan.steps) {
    if (step.kind == Step::Kind::kSplit) {
      BeginSplit(survey, step);
      continue;
    }
    std::vector<v1::Migration> moves(step.kind == Step::Kind::kMerge ? 2 : 1);
    bool has_turn = running.total() < survey.policy.moves_in_cluster && !survey.just_moved.contains(step.chunk);
    for (size_t i = 0; i < moves.size(); ++i) {
      moves[i].set_source(survey.snapshot.shards[survey.snapshot.chunks[step.chunk + i].shard].name);
      moves[i].set_target(survey.snapshot.shards[step.target].name);
      has_turn = has_turn && std::max(running.OfShard(moves[i].source()), running.OfShard(moves[i].target())) <
                                 survey.policy.moves_per_shard;
    }
    // The collections of a database leave one directly after the other.
    if (step.follows ? !has_begun : !has_turn) {
      has_begun = false;
      continue;
    }
    const absl::Status begun = BeginMove(survey, step);
    if (!begun.ok()) LogInfo("balancer", "could not begin a step", {{"step", NoteOf(survey, step)}, {"status", begun}});
    if (absl::IsUnavailable(begun)) return false;
    has_begun = begun.ok();
    for (size_t i = 0; has_begun && i < moves.size(); ++i) running.Add(moves[i]);
  }
  return !plan.steps.empty();
}

absl::StatusOr<v1::Chunk> BalancerLoop::Unchanged(const Survey& survey, balancer::ChunkIndex index) {
  const balancer::Chunk& seen = survey.snapshot.chunks[index];
  TERRANE_ASSIGN_OR_RETURN(v1::Chunk chunk, chunks_.FindChunk(survey.collections[seen.collection].name(), seen.min));
  if (chunk.copy_id() == seen.copy && migration::SameRange(chunk.range(), survey.RangeOf(index))) return chunk;
  return Aborted("the chunk has changed meanwhile");
}

absl::Status BalancerLoop::BeginMove(const Survey& survey, const Step& step) {
  std::vector<v1::Chunk> chunks(1);
  TERRANE_ASSIGN_OR_RETURN(chunks[0], Unchanged(survey, step.chunk));
  const std::string& target = survey.snapshot.shards[step.target].name;
  const std::string note = NoteOf(survey, step);
  const std::string cause = "the chunk " + balancer::Describe(survey.snapshot, survey.policy, step);
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(note);
  if (step.kind == Step::Kind::kMerge) {
    TERRANE_ASSIGN_OR_RETURN(chunks.emplace_back(), Unchanged(survey, step.chunk + 1));
    v1::MetadataCommand::MergeChunks& merge = *command.mutable_merge_chunks();
    merge.set_collection_id(chunks[0].collection_id());
    *merge.mutable_left() = chunks[0].range();
    *merge.mutable_right() = chunks[1].range();
    merge.set_target(target);
    merge.set_cause(cause);
  } else {
    v1::MetadataCommand::StartMigration& start = *command.mutable_start_migration();
    start.set_collection_id(chunks[0].collection_id());
    *start.mutable_range() = chunks[0].range();
    start.set_expected_token(chunks[0].token());
    start.set_target(target);
    start.set_cause(cause);
  }
  TERRANE_RETURN_IF_ERROR(chunks_.CommitFor(chunks, std::move(command), node_.clock()->Now() + kTimeForAStep).status());
  LogInfo("balancer", "has begun a step", {{"step", note}});
  return absl::OkStatus();
}

void BalancerLoop::BeginSplit(const Survey& survey, const Step& step) {
  std::lock_guard lock(mutex_);
  const balancer::Chunk& seen = survey.snapshot.chunks[step.chunk];
  if (splitting_.size() >= kSplitsAtOnce || splitting_.contains(survey.snapshot.shards[seen.shard].name)) return;
  const absl::StatusOr<v1::Chunk> chunk = Unchanged(survey, step.chunk);
  if (!chunk.ok()) return;
  v1::SplitChunkRequest request;
  request.set_collection(survey.collections[seen.collection].name());
  if (step.goal == balancer::Goal::kZone) request.set_at(balancer::ZoneBorderIn(survey.snapshot, step.chunk));
  if (step.goal == balancer::Goal::kLoad) request.set_at(survey.load_keys.at(step.chunk));
  const bool posted = splitters_.Post([this, chunk = *chunk, request, note = NoteOf(survey, step)] {
    const absl::Status split = chunks_.SplitFor(note, chunk, request, node_.clock()->Now() + kTimeForASplit);
    LogInfo("balancer", split.ok() ? "has split a chunk" : "could not split a chunk",
            {{"step", note}, {"status", split}});
    const bool lasts =
        absl::IsDataLoss(split) || absl::IsInvalidArgument(split) || absl::IsInternal(split) ||
        (absl::IsFailedPrecondition(split) && rpc::ReasonOf(split) != v1::ErrorDetail::MIGRATION_CONFLICT);
    if (lasts) surveyor_.NoteIndivisible({chunk.collection_id(), chunk.range().min()});
    std::lock_guard done(mutex_);
    splitting_.erase(chunk.shard());
    poked_ = poked_ || split.ok();
    wake_.notify_all();
  });
  if (posted) splitting_.insert(chunk->shard());
}

}  // namespace terrane::metadata
