#include "metadata/jobs/job_list.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_join.h"
#include "common/base/plural.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "document/shard_key.h"
#include "metadata/catalog/collection_backend.h"
#include "metadata/catalog/index_frontend.h"
#include "metadata/jobs/backup_frontend.h"
#include "metadata/jobs/shard_move_steps.h"
#include "metadata/node.h"
#include "metadata/placement/plan_report.h"
#include "metadata/placement/survey.h"
#include "metadata/range_text.h"
#include "metadata/reshard/reshard_frontend.h"
#include "metadata/state/jobs.h"
#include "metadata/state/resharding.h"
#include "migration/coordinator.h"

namespace terrane::metadata {
namespace {

using Info = v1::JobInfo;

double ShareOfWork(int64_t part, int64_t whole) {
  return whole <= 0 ? 0 : std::clamp(static_cast<double>(part) / static_cast<double>(whole), 0.0, 1.0);
}

// At the pace so far. The first small steps say nothing about that.
double SecondsLeftAt(double done, int64_t elapsed_ms) {
  return done < 0.05 ? 0 : static_cast<double>(std::max<int64_t>(elapsed_ms, 0)) / 1000 * (1 - done) / done;
}

Info::State StateOf(const v1::Job& job) {
  constexpr std::array kStates = {Info::RUNNING, Info::REVERSIBLE, Info::FINISHING, Info::UNDOING,
                                  Info::DONE,    Info::UNDONE,     Info::FAILED};
  return IsPaused(job) ? Info::PAUSED : kStates.at(job.stage());
}

Info::State StateOf(const v1::Migration& move) {
  switch (move.stage()) {
    case v1::Migration::REVERSIBLE:
      return move.way_back() != 0 ? Info::REVERSIBLE : Info::FINISHING;
    case v1::Migration::COMMITTED:
      return move.reversible_ms() != 0 ? Info::RUNNING : Info::FINISHING;
    case v1::Migration::CLEANING:
      return Info::FINISHING;
    case v1::Migration::DONE:
      return Info::DONE;
    case v1::Migration::ABORTING:
    case v1::Migration::ROLLING_BACK:
      return Info::UNDOING;
    case v1::Migration::ABORTED:
      return move.abort_requested() ? Info::UNDONE : Info::FAILED;
    case v1::Migration::ROLLED_BACK:
      return Info::UNDONE;
    default:
      return move.abort_requested() ? Info::UNDOING : move.paused() ? Info::PAUSED : Info::RUNNING;
  }
}

Info::State StateOf(const v1::Resharding& record) {
  if (IsBeforeSwitch(record)) return record.stopped() ? Info::PAUSED : Info::RUNNING;
  if (record.stage() == v1::Resharding::CANCELLING) return Info::UNDOING;
  if (record.stage() == v1::Resharding::CANCELLED) return record.failed() ? Info::FAILED : Info::UNDONE;
  return record.stage() == v1::Resharding::SWITCHED ? Info::FINISHING : Info::DONE;
}

class JobLister {
 public:
  JobLister(const JobSources& sources, const v1::ListJobsRequest& request, MonotonicTime deadline)
      : sources_(sources), node_(sources.node), request_(request), deadline_(deadline) {}

  absl::StatusOr<v1::ListJobsResponse> List() && {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline_));
    node_.Read([this](const State& state) {
      for (const auto& [id, job] : state.jobs()) AddShardMove(state, job);
      for (const auto& [name, shard] : state.shards()) AddDrain(state, shard);
      for (const auto& [place, archive] : state.archives()) AddBackup(archive);
      for (Info& restore : node_.restores().List(state)) {
        if (Info* const info = Add(restore.id(), restore.kind(), restore.state())) *info = std::move(restore);
      }
      for (const auto& [id, move] : state.migrations()) AddChunkMove(state, move);
      for (const State::CollectionEntry* const entry : state.CollectionsIn("")) {
        if (entry->record.has_resharding()) AddResharding(entry->record);
        for (const v1::Index& index : entry->record.indexes()) AddIndexBuild(entry->record, index);
      }
    });
    // These ask other parts of the server, which read the state themselves.
    for (Info& info : *response_.mutable_jobs()) {
      if (info.state() == Info::DONE || info.state() == Info::REVERSIBLE || info.state() == Info::FINISHING) {
        info.set_done(1);
      } else if (info.state() <= Info::PAUSED) {
        TERRANE_RETURN_IF_ERROR(AddProgress(&info));
      }
      if (info.state() == Info::PAUSED) info.clear_seconds_left();
    }
    if (!request_.id().empty() && response_.jobs().empty())
      return NotFound("no job ", request_.id(), " (terrane job list --all)");
    return std::move(response_);
  }

 private:
  // Null: the request does not want it.
  Info* Add(const std::string& id, Info::Kind kind, Info::State state) {
    const bool is_listed = state < Info::DONE || request_.with_ended();
    if (request_.id().empty() ? !is_listed : id != request_.id()) return nullptr;
    Info* const info = response_.add_jobs();
    info->set_id(id);
    info->set_kind(kind);
    info->set_state(state);
    return info;
  }

  static void SetShard(const State& state, const std::string& name, Info* info) {
    const v1::Shard* const shard = state.FindShard(name);
    info->set_shard(name);
    info->set_shard_is_drained(shard != nullptr && shard->has_drain() && !state.ChunksOfShards().contains(name));
  }

  double SecondsUntil(int64_t wall_ms) const {
    return static_cast<double>(std::max<int64_t>(wall_ms - now_.count(), 0)) / 1000;
  }

  void AddShardMove(const State& state, const v1::Job& job) {
    Info* const info = Add(StrCat(job.id()), Info::SHARD_MOVE, StateOf(job));
    if (info == nullptr) return;
    const ShardMoveSteps steps = NextSteps(state, job, now_);
    SetShard(state, job.source(), info);
    info->set_paused_itself(IsPaused(job) && !job.reason().empty());
    info->set_subject(StrCat(job.source(), " -> ", absl::StrJoin(job.targets(), ", ")));
    info->set_reason(job.reason().empty() ? steps.waits : job.reason());
    info->set_progress(StrCat(tools::Plural(job.chunks(), "chunk"), ", ", FormatBytes(job.bytes())));
    if (job.stage() == v1::Job::REVERSIBLE) info->set_seconds_left(SecondsUntil(job.reversible_until_ms()));
    if (job.stage() == v1::Job::ROLLED_BACK) info->set_done(1);
    if (job.stage() != v1::Job::MOVING && job.stage() != v1::Job::ROLLING_BACK) return;
    const bool goes_back = job.stage() == v1::Job::ROLLING_BACK;
    info->set_progress(StrCat(job.chunks() - steps.chunks_left, " of ", tools::Plural(job.chunks(), "chunk"),
                              goes_back ? " are back" : ""));
    // A switch takes about as long as copying a megabyte, and a rollback copies nothing.
    const auto work = [goes_back](int64_t chunks, int64_t bytes) { return (chunks << 20) + (goes_back ? 0 : bytes); };
    info->set_done(1 - ShareOfWork(work(steps.chunks_left, steps.bytes_left), work(job.chunks(), job.bytes())));
    info->set_seconds_left(SecondsLeftAt(info->done(), now_.count() - job.stage_since_ms()));
    for (const std::string& shard : job.targets()) NoteSilence(state, shard, info);
    NoteSilence(state, job.source(), info);
  }

  void NoteSilence(const State& state, const std::string& shard, Info* info) const {
    if (state.FindShard(shard) != nullptr &&
        node_.clock()->Now() - node_.registry().SilentSince(shard) >= kShardSilence)
      info->set_reason(StrCat("shard ", shard, " does not answer"));
  }

  void AddDrain(const State& state, const v1::Shard& shard) {
    if (!shard.has_drain() || shard.drain().job() != 0) return;
    const bool is_empty = !state.ChunksOfShards().contains(shard.name());
    Info* const info = Add(StrCat(kDrainJobPrefix, shard.name()), Info::DRAIN,
                           is_empty                 ? Info::DONE
                           : shard.drain().paused() ? Info::PAUSED
                                                    : Info::RUNNING);
    if (info == nullptr) return;
    SetShard(state, shard.name(), info);
    info->set_subject(shard.name());
  }

  void AddBackup(const v1::ArchiveRecord& archive) {
    Info* const info = IsContinuous(archive) ? Add(JobIdOf(archive), Info::BACKUP, Info::RUNNING) : nullptr;
    if (info != nullptr)
      *info = DescribeBackup(archive, node_.backup_leases().ConditionOf(archive, node_.clock()->Now()), now_);
  }

  // Those of jobs and of the balancer are in `terrane move list`.
  void AddChunkMove(const State& state, const v1::Migration& move) {
    if (move.job() != 0 || move.reverses() != 0 || !move.cause().empty() || move.fold() != 0) return;
    Info* const info = Add(StrCat(move.id()), Info::CHUNK_MOVE, StateOf(move));
    if (info == nullptr) return;
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(move.collection_id()));
    if (entry != nullptr) info->set_collection(entry->record.name());
    info->set_subject(
        StrCat(entry == nullptr ? "a chunk" : StrCat(entry->record.name(), " ", RangeText(entry->record, move.range())),
               " ", move.source(), " -> ", move.target()));
    info->set_reason(move.reason());
    if (info->state() == Info::REVERSIBLE) info->set_seconds_left(SecondsUntil(move.reversible_until_ms()));
    if (info->state() <= Info::PAUSED) moves_[info->id()] = move;
  }

  void AddResharding(const v1::Collection& collection) {
    const v1::Resharding& record = collection.resharding();
    Info* const info = Add(StrCat(record.id()), Info::RESHARDING, StateOf(record));
    if (info == nullptr) return;
    info->set_collection(collection.name());
    info->set_by_balancer(record.by_balancer());
    const auto key = document::ShardKeyPattern::Parse(record.new_key());
    info->set_subject(StrCat(collection.name(), record.kind() == v1::UNSHARD ? " to one shard"
                                                : record.kind() == v1::SPREAD
                                                    ? " by " + document::DescribeSpread(record.new_key())
                                                : key.ok() ? " by " + key->ToString()
                                                           : ""));
    info->set_reason(record.reason());
  }

  void AddIndexBuild(const v1::Collection& collection, const v1::Index& index) {
    const Info::State state = index.state() == v1::Index::BUILDING
                                  ? (collection.paused_builds() ? Info::PAUSED : Info::RUNNING)
                              : index.state() == v1::Index::READY ? Info::DONE
                                                                  : Info::FAILED;
    if (state == Info::DONE && request_.id().empty()) return;
    Info* const info = Add(StrCat(kIndexJobPrefix, collection.id(), ".", index.id()), Info::INDEX_BUILD, state);
    if (info == nullptr) return;
    info->set_collection(collection.name());
    info->set_index(index.name());
    info->set_subject(StrCat(index.name(), " of ", collection.name()));
    info->set_reason(index.problem());
  }

  // The work may have ended since the state was read. It then has no progress.
  absl::Status AddProgress(Info* info) {
    if (info->kind() == Info::DRAIN) return AddProgressOfDrain(info);
    if (info->kind() == Info::CHUNK_MOVE) AddProgressOfChunk(info);
    if (info->kind() == Info::RESHARDING) AddProgressOfResharding(info);
    if (info->kind() == Info::INDEX_BUILD) AddProgressOfIndex(info);
    return absl::OkStatus();
  }

  absl::Status AddProgressOfDrain(Info* info) {
    if (!drains_) {
      TERRANE_ASSIGN_OR_RETURN(const Survey survey, sources_.surveyor.Take(deadline_));
      drains_ = ReportPlan(survey, balancer::MakePlan(survey.snapshot, survey.policy, balancer::Scope::kDrains));
    }
    const auto shard = std::ranges::find(drains_->shards(), info->shard(), &v1::ShardBalance::name);
    if (shard == drains_->shards().end()) return absl::OkStatus();
    info->set_done(ShareOfWork(shard->drain_bytes() - shard->bytes(), shard->drain_bytes()));
    info->set_progress(StrCat(tools::Plural(shard->chunks(), "chunk"), " and ", FormatBytes(shard->bytes()), " left"));
    info->set_seconds_left(shard->drain_seconds_left());
    if (info->state() != Info::PAUSED) info->set_reason(shard->drain_waits());
    return absl::OkStatus();
  }

  void AddProgressOfChunk(Info* info) const {
    const std::optional<v1::MigrationProgress> progress = sources_.coordinator.Progress(moves_.at(info->id()));
    if (!progress) return;
    info->set_done(ShareOfWork(progress->bytes_copied(), progress->bytes_total()));
    info->set_progress(StrCat(FormatBytes(progress->bytes_copied()), " copied"));
    info->set_seconds_left(progress->seconds_left());
  }

  void AddProgressOfResharding(Info* info) const {
    const auto shown = ShowResharding(node_, sources_.backend.resharder(), info->collection(), deadline_);
    if (!shown.ok()) return;
    const v1::ReshardingProgress& progress = shown->resharding().progress();
    info->set_done(ShareOfWork(progress.documents(), progress.documents_total()));
    info->set_progress(
        StrCat(FormatCount(progress.documents()), " of ", tools::Plural(progress.documents_total(), "document")));
    if (shown->resharding().stage() == v1::Resharding::COPYING)
      info->set_seconds_left(SecondsLeftAt(info->done(), now_.count() - shown->resharding().stage_since_ms()));
    if (!shown->waiting().empty()) info->set_reason(shown->waiting());
  }

  void AddProgressOfIndex(Info* info) const {
    v1::ListIndexesRequest request;
    request.set_collection(info->collection());
    const auto listed =
        ListIndexes(node_, sources_.backend.indexes(), request, deadline_).value_or(v1::ListIndexesResponse());
    for (const v1::IndexInfo& index : listed.indexes()) {
      if (index.index().name() != info->index() || index.index().state() != v1::Index::BUILDING) continue;
      info->set_done(ShareOfWork(index.documents_added(), index.documents()));
      info->set_progress(
          StrCat(FormatCount(index.documents_added()), " of ", tools::Plural(index.documents(), "document")));
      info->set_seconds_left(static_cast<double>(index.left_ms()) / 1000);
      info->set_reason(index.waiting());
    }
  }

  const JobSources& sources_;
  Node& node_;
  const v1::ListJobsRequest& request_;
  const MonotonicTime deadline_;
  const WallTime now_ = node_.clock()->Wall();
  v1::ListJobsResponse response_;
  std::map<std::string, v1::Migration> moves_;  // by the ids of their jobs
  std::optional<v1::PlacementPlan> drains_;
};

}  // namespace

absl::StatusOr<v1::ListJobsResponse> ListJobs(const JobSources& sources, const v1::ListJobsRequest& request,
                                              MonotonicTime deadline) {
  return JobLister(sources, request, deadline).List();
}

}  // namespace terrane::metadata
