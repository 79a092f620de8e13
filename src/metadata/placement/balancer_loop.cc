#include "metadata/placement/balancer_loop.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/request_settings.h"
#include "common/runtime/logging.h"
#include "metadata/balancer/explanation.h"
#include "metadata/balancer/folds.h"
#include "metadata/balancer/turns.h"
#include "metadata/node.h"
#include "metadata/placement/fold_steps.h"
#include "metadata/placement/spreading.h"
#include "metadata/reshard/reshard_frontend.h"
#include "metadata/state/global_indexes.h"
#include "migration/limits.h"
#include "migration/ranges.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

using balancer::Step;

constexpr std::chrono::milliseconds kBetweenBusyRounds(250);
constexpr std::chrono::milliseconds kBetweenIdleRounds(1000);
// The balancer takes at most a tenth of a core.
constexpr int kPauseForEachRound = 10;
// Operators add shards one after the other. And a new leader knows no loads of chunks that have just moved.
constexpr std::chrono::seconds kTimeToSettle(5);
constexpr std::chrono::seconds kLifeOfAPlan(2);
constexpr size_t kMostWaitingSteps = 4096;
constexpr std::chrono::seconds kTimeForAStep(5);
constexpr std::chrono::hours kTimeForASplit(1);

std::chrono::nanoseconds TimeOfThisThread() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

std::string NoteOf(const Survey& survey, const Step& step) {
  return StrCat(survey.NameOf(step), " ", balancer::Describe(survey.snapshot, survey.policy, step));
}

}  // namespace

// The moves that count against the limits.
struct BalancerLoop::Running {
  void Add(uint64_t id, balancer::ChunkIndex chunk, balancer::ShardIndex target) {
    moves[id] = {chunk, target};
    turns.Begin(chunk, target);
  }

  balancer::Turns turns;
  std::map<uint64_t, std::pair<balancer::ChunkIndex, balancer::ShardIndex>> moves;
};

void BalancerLoop::Start() {
  loop_.Start([this] { Run(); });
}

void BalancerLoop::BeginStop() {
  loop_.BeginStop();
}

void BalancerLoop::Stop() {
  loop_.Stop();
  splitters_.Stop();
}

void BalancerLoop::Poke() {
  loop_.Poke();
}

std::vector<std::string> BalancerLoop::Warnings() const {
  MutexLock lock(mutex_);
  return warnings_;
}

void BalancerLoop::Run() {
  using std::chrono::steady_clock;
  for (auto next = steady_clock::now(); loop_.Pause(next - steady_clock::now());) {
    const std::chrono::nanoseconds began = TimeOfThisThread();
    next = steady_clock::now();
    const bool busy = Round();
    next += kPauseForEachRound * (TimeOfThisThread() - began);
    loop_.Sleep(next - steady_clock::now());
    next += busy ? kBetweenBusyRounds : kBetweenIdleRounds;
  }
}

bool BalancerLoop::Round() {
  std::vector<std::string> warnings;
  const absl::Cleanup publish = [&] {
    MutexLock lock(mutex_);
    warnings_ = std::move(warnings);
  };
  if (!node_.CheckLeader().ok()) return false;
  // An operator may be copying the disks, which must fit together.
  if (node_.Read([](const State& state) { return !state.Setting(kWriteLocksSetting).empty(); })) return false;
  const bool replaces = lost_chunks_.Round();
  const SettingValues settings = node_.Read([](const State& state) { return state.settings(); });
  const bool works = PolicyOf(node_).Works(node_.clock()->Wall());
  const bool drains = node_.Read([](const State& state) {
    return std::ranges::any_of(state.shards(), [&](const auto& shard) {
      return shard.second.has_drain() && shard.second.drain().job() == 0 &&
             state.ChunksOfShards().contains(shard.first);
    });
  });
  const bool looks_for_folds = MustLookForFolds();
  if (!works && !drains && !looks_for_folds) return replaces;
  absl::StatusOr<Survey> survey = surveyor_.Take(node_.clock()->Now() + kTimeForAStep);
  if (!survey.ok()) return false;
  WaitForNewShards(&*survey);
  balancer::Plan plan = balancer::MakePlan(survey->snapshot, survey->policy,
                                           works ? balancer::Scope::kEverything : balancer::Scope::kDrains);
  if (works || drains) warnings = survey->Warnings(plan);
  if (looks_for_folds && survey->policy.Folds(survey->wall)) BeginFolds(node_, chunks_, *survey, plan.steps);
  const bool yields = LetFoldsYield(node_, *survey, &plan.steps);
  if (!works && !drains) return replaces;
  return FollowPlan(*survey, std::move(plan.steps), settings) || replaces || yields;
}

bool BalancerLoop::MustLookForFolds() {
  constexpr std::chrono::seconds kBetweenLooksForFolds(5);
  const MonotonicTime now = node_.clock()->Now();
  if (now < next_fold_look_) return false;
  next_fold_look_ = now + kBetweenLooksForFolds;
  const bool may_begin = PolicyOf(node_).Folds(node_.clock()->Wall());
  return node_.Read([&](const State& state) {
    const auto has_enough = [](const auto& shard) { return shard.second >= balancer::kLeastCopiesOfAFold; };
    const auto is_folding = [](const auto& move) {
      return move.second.fold() != 0 && migration::BeforeCommit(migration::StageOf(move.second));
    };
    return state.feature_level() >= kVersion02Level &&
           ((may_begin && std::ranges::any_of(state.ChunksOfShards(), has_enough)) ||
            std::ranges::any_of(state.migrations(), is_folding));
  });
}

void BalancerLoop::WaitForNewShards(Survey* survey) {
  const Term term = node_.log().Leader().term;
  bool is_new = std::exchange(term_, term) != term;
  for (const v1::Shard& shard : survey->shards) is_new = known_shards_.insert(shard.name()).second || is_new;
  if (is_new) settled_at_ = node_.clock()->Now() + kTimeToSettle;
  if (node_.clock()->Now() < settled_at_) survey->snapshot.unsettled = "a shard or the metadata leader is new";
}

bool BalancerLoop::FollowPlan(const Survey& survey, std::vector<Step> steps, const SettingValues& settings) {
  if (steps.empty()) return false;
  Running running{.turns = {survey.snapshot, survey.policy}, .moves = {}};
  for (const auto& [id, chunk] : survey.moving) running.Add(id, chunk, survey.snapshot.chunks[chunk].moving_to);
  for (const auto& [id, batch] : survey.batches) running.turns.BeginBatch(batch.chunks, batch.target, batch.turns);
  const MonotonicTime outdated = node_.clock()->Now() + kLifeOfAPlan;
  while (BeginSteps(survey, &steps, &running)) {
    if (steps.empty() || node_.clock()->Now() >= outdated || !AwaitTurn(&running)) return true;
    if (node_.Read([&](const State& state) { return state.settings() != settings; })) return true;
    if (loop_.IsCalled()) return true;
  }
  return false;
}

bool BalancerLoop::BeginSteps(const Survey& survey, std::vector<Step>* steps, Running* running) {
  std::vector<Step> waiting;
  bool has_begun = false;
  bool waits = false;
  // A spread may build indexes, which is about as much work as a move.
  int64_t spreads = std::ranges::count(survey.snapshot.collections, true, &balancer::Collection::waits);
  bool reshards = survey.snapshot.reshards;
  std::set<balancer::ChunkIndex> left_out = survey.just_moved;  // and those that a batch has taken
  for (const Step& step : *steps) {
    if (step.kind == Step::Kind::kSpread || step.concerns_collection()) {
      // Only one collection is resharded at a time.
      if ((step.concerns_collection() || !survey.FieldOf(step).empty()) && std::exchange(reshards, true)) continue;
      if (spreads++ < survey.policy.moves_in_cluster) BeginSpread(survey, step);
      continue;
    }
    if (step.kind == Step::Kind::kSplit) {
      BeginSplit(survey, step);
      continue;
    }
    // The collections of a database leave one directly after the other.
    if (!step.follows) {
      const bool rests = left_out.contains(step.chunk);
      has_begun = !rests && running->turns.Allow(step);
      waits = !rests && !has_begun && waiting.size() < kMostWaitingSteps;
    }
    if (waits) waiting.push_back(step);
    if (!has_begun) continue;
    const balancer::Batch batch = balancer::ChooseBatch(survey.snapshot, survey.policy, running->turns,
                                                        {&step, std::to_address(steps->cend())}, left_out);
    // One chunk that cannot move must not hold up the others. So after a refusal, the first one tries alone.
    if (batch.steps.size() > 1 && BeginBatch(survey, batch, running).ok()) {
      for (const Step& taken : batch.steps) left_out.insert(taken.chunk);
      continue;
    }
    const absl::Status begun = BeginMove(survey, step, running);
    if (!begun.ok()) LogInfo("balancer", "could not begin a step", {{"step", NoteOf(survey, step)}, {"status", begun}});
    if (absl::IsUnavailable(begun)) return false;
    has_begun = begun.ok();
  }
  // Other chunks are worth a new survey. Among tiny ones they keep their place, or they might never get a turn.
  if (std::ranges::none_of(waiting, [&](const Step& step) { return IsTiny(survey.snapshot.chunks[step.chunk]); }))
    waiting.clear();
  *steps = std::move(waiting);
  return true;
}

bool BalancerLoop::AwaitTurn(Running* running) {
  // Moves run in their order, and a database may have registered thousands.
  constexpr int kMostWatched = 256;
  bool all_committed = true;
  const bool any = node_.machine().WaitUntil(node_.clock()->Now() + kBetweenBusyRounds, [&](const State& state) {
    const size_t before = running->moves.size();
    auto move = running->moves.begin();
    for (int n = 0; n < kMostWatched && move != running->moves.end(); ++n) {
      const v1::Migration* const record = state.FindMigration(move->first);
      if (record != nullptr && migration::BeforeCommit(migration::StageOf(*record))) {
        ++move;
        continue;
      }
      all_committed = all_committed && record != nullptr && record->complete() != 0;
      running->turns.End(move->second.first, move->second.second);
      move = running->moves.erase(move);
    }
    return running->moves.size() < before;
  });
  return any && all_committed;
}

absl::StatusOr<v1::Chunk> BalancerLoop::Unchanged(const Survey& survey, balancer::ChunkIndex index) {
  const balancer::Chunk& seen = survey.snapshot.chunks[index];
  TERRANE_ASSIGN_OR_RETURN(v1::Chunk chunk, chunks_.FindChunk(survey.collections[seen.collection].name(), seen.min));
  if (chunk.copy_id() == seen.copy && migration::SameRange(chunk.range(), survey.RangeOf(index))) return chunk;
  return Aborted("the chunk has changed meanwhile");
}

absl::Status BalancerLoop::BeginMove(const Survey& survey, const Step& step, Running* running) {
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
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result,
                           chunks_.CommitFor(chunks, std::move(command), node_.clock()->Now() + kTimeForAStep));
  // Chunks of one copy merge without a move.
  const v1::Migration& move = result.migration();
  if (move.id() != 0) running->Add(move.id(), step.chunk, step.target);
  if (move.partner() != 0) running->Add(move.partner(), step.chunk + 1, step.target);
  LogInfo("balancer", "has begun a step", {{"step", note}});
  return absl::OkStatus();
}

absl::Status BalancerLoop::BeginBatch(const Survey& survey, const balancer::Batch& batch, Running* running) {
  const Step& first = batch.steps.front();
  const std::string note = StrCat(NoteOf(survey, first), ". ", balancer::Describe(batch));
  const migration::Limits limits =
      migration::ReadLimits([this](const std::string& name) { return node_.Setting(name); });
  const int64_t turns = std::min({batch.turns, limits.moves_per_shard, limits.moves_in_cluster});
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.set_note(note);
  v1::MetadataCommand::StartBatch& start = *command.mutable_start_batch();
  start.set_target(survey.snapshot.shards[first.target].name);
  start.set_turns(static_cast<uint32_t>(turns));
  std::vector<v1::Chunk> chunks;
  std::vector<balancer::ChunkIndex> indexes;
  for (const Step& step : batch.steps) {
    TERRANE_ASSIGN_OR_RETURN(const v1::Chunk chunk, Unchanged(survey, step.chunk));
    start.set_collection_id(chunk.collection_id());
    v1::MetadataCommand::StartBatch::Move& move = *start.add_moves();
    *move.mutable_range() = chunk.range();
    move.set_expected_token(chunk.token());
    move.set_cause("the chunk " + balancer::Describe(survey.snapshot, survey.policy, step));
    chunks.push_back(chunk);
    indexes.push_back(step.chunk);
  }
  absl::Status begun = chunks_.CommitFor(chunks, std::move(command), node_.clock()->Now() + kTimeForAStep).status();
  LogInfo("balancer", begun.ok() ? "has begun a step" : "could not begin a step", {{"step", note}, {"status", begun}});
  if (begun.ok()) running->turns.BeginBatch(indexes, first.target, turns);
  return begun;
}

void BalancerLoop::BeginSpread(const Survey& survey, const Step& step) {
  std::string note = NoteOf(survey, step) + ".";
  for (const std::string& cost : survey.CostsOf(step)) StrAppend(&note, " ", cost);
  const v1::Collection& collection = survey.collections[survey.snapshot.chunks[step.chunk].collection];
  const MonotonicTime deadline = node_.clock()->Now() + kTimeForAStep;
  if (step.kind == Step::Kind::kUnspread) {
    const absl::Status begun =
        TakeBackSpread(node_, collection.name(), survey.snapshot.shards[step.target].name, note, deadline);
    return LogInfo("balancer", begun.ok() ? "has begun a step" : "could not begin a step",
                   {{"step", note}, {"status", begun}});
  }
  const absl::Status spread = SpreadAsPlanned(node_, collection, survey.FieldOf(step), note, deadline);
  LogInfo("balancer", spread.ok() ? "has spread a collection" : "could not spread a collection",
          {{"step", note}, {"status", spread}});
}

void BalancerLoop::BeginSplit(const Survey& survey, const Step& step) {
  MutexLock lock(mutex_);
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
    if (lasts && !WaitsForGlobalIndexes(CollectionToPlace(node_, request.collection()).value_or(v1::Collection())))
      surveyor_.NoteIndivisible({chunk.collection_id(), chunk.range().min()});
    MutexLock done(mutex_);
    splitting_.erase(chunk.shard());
    if (split.ok()) loop_.Poke();
  });
  if (posted) splitting_.insert(chunk->shard());
}

}  // namespace terrane::metadata
