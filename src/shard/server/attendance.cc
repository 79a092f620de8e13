#include "shard/server/attendance.h"

#include <algorithm>
#include <cstdlib>
#include <thread>
#include <utility>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "common/runtime/logging.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/status.h"
#include "shard/server/replica_changes.h"
#include "shard/window_leases.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {
constexpr std::chrono::milliseconds kTimeout(2000);

int64_t WallAtZero(WallTime wall, MonotonicTime now) {
  return (wall - std::chrono::duration_cast<WallTime>(now)).count();
}

// An older metadata service names none.
TimeLane LaneOf(const v1::TimeLane& lane) {
  return {lane.number(), std::max(lane.step(), 1U)};
}
}  // namespace

Attendance::Attendance(const Core* core, MetadataLink* metadata, StatisticsCollector* statistics, Options options)
    : core_(core),
      metadata_(metadata),
      statistics_(statistics),
      options_(std::move(options)),
      loop_(std::make_unique<Periodic>(options_.interval, [this] { Run(); })) {}

std::optional<WallTime> Attendance::TrustedWall() const {
  if (options_.cluster_clock != nullptr && !options_.cluster_clock->Look().IsSure()) return std::nullopt;
  const WallTime wall = core_->clock->Wall();
  const MonotonicTime now = core_->clock->Now();
  const int64_t compared = wall_at_zero_ms_.load(std::memory_order_relaxed);
  if (compared == kUnknown) return std::nullopt;
  const int64_t jumped_ms = WallAtZero(wall, now) - compared;
  if (std::abs(jumped_ms) > HybridClock::kMaxAhead.count()) return std::nullopt;
  return wall;
}

void Attendance::Stop() {
  metadata_->Cancel();
  loop_->Stop();
}

void Attendance::Run() {
  if (!registered_ && !refused_) Register();
  if (!registered_ || refused_) return;
  core_->proposer->ServingTerm().ok() ? Beat() : AskIfRemoved();
  if (!refused_) AskIfCertificatesAreBound();
  if (!refused_) AskAboutBackups();
}

void Attendance::AskAboutBackups() {
  constexpr std::chrono::seconds kBetweenQuestionsAboutBackups(10);
  const MonotonicTime now = Clock::System()->Now();
  if (now < next_backup_question_ || core_->proposer->ServingTerm().ok() || !core_->proposer->Knows(kVersion03Level))
    return;
  if (std::exchange(next_backup_question_, now + kBetweenQuestionsAboutBackups) == MonotonicTime(0))
    return;  // it has just registered
  if (const auto answer = Ask(); answer.ok()) archived_ms_ = answer->archived_ms();
}

absl::StatusOr<v1::RegisterShardResponse> Attendance::Ask() {
  v1::RegisterShardRequest request;  // without replicas, it changes nothing
  request.set_cluster(options_.registration.cluster());
  request.set_shard(core_->shard);
  return metadata_->Register(request, kTimeout);
}

void Attendance::AskIfCertificatesAreBound() {
  constexpr std::chrono::seconds kBetweenQuestions(5);
  rpc::PeerBindings& bindings = rpc::PeerBindings::OfProcess();
  const MonotonicTime now = Clock::System()->Now();
  if (!bindings.AwaitsBinding() || !core_->proposer->Knows(kVersion02Level) || now < next_binding_question_) return;
  next_binding_question_ = now + kBetweenQuestions;
  if (const auto answer = Ask(); answer.ok() && answer->bound_certificates()) bindings.Bind();
}

void Attendance::AskIfRemoved() {
  constexpr std::chrono::seconds kWithoutLeader(3);
  const MonotonicTime now = Clock::System()->Now();
  const std::optional<MonotonicTime> heard = core_->proposer->log()->LeaderContact();
  if (now < next_question_ || (heard && now - *heard < kWithoutLeader)) return;
  if (std::exchange(next_question_, now + kWithoutLeader) == MonotonicTime(0)) return;  // it has just started
  EndIfRemoved(Ask().status());
}

bool Attendance::EndIfRemoved(const absl::Status& answer) {
  if (rpc::ReasonOf(answer) != v1::ErrorDetail::SHARD_REMOVED) return false;
  refused_ = true;
  core_->proposer->SetAdmitted(false);
  (options_.on_removed ? options_.on_removed : options_.on_refused)(answer);
  return true;
}

void Attendance::Register() {
  v1::RegisterShardRequest request = options_.registration;
  const replication::ReplicatedLog* log = core_->proposer->log();
  if (log != nullptr) {
    const replication::LogStatistics statistics = log->Statistics();
    request.mutable_start()->set_incarnation(statistics.incarnation);
    request.mutable_start()->set_start(statistics.start_number);
    const Membership membership = MembersOf(*log);
    if (IsOnlyVoter(membership, options_.replica)) {
      // The position is known once this replica leads. A single voter leads within a moment, and Poke() then starts the
      // next run.
      if (membership.position == Position(0)) return;
      request.set_only_voter_as_of(membership.position.value());
      request.clear_replicas();
      for (const replication::MemberStatus& member : membership.members) {
        AddMember(member, request.mutable_replicas());
        // The metadata service expects the voter first. After a recovery, learners may have smaller ids.
        if (member.replica == options_.replica)
          request.mutable_replicas()->SwapElements(0, request.replicas_size() - 1);
      }
    }
  }
  const auto answer = metadata_->Register(request, kTimeout);
  {
    std::lock_guard lock(waiting_mutex_);
    waiting_ = answer.ok() ? "" : std::string(MessageOf(answer.status()));
  }
  if (absl::IsFailedPrecondition(answer.status())) {
    refused_ = true;
    return options_.on_refused(answer.status());
  }
  if (!answer.ok()) {
    if (!std::exchange(complained_, true) && answer.status().code() != absl::StatusCode::kCancelled) {
      LogWarn("shard", "cannot register with the metadata service; trying again", {{"status", answer.status()}});
    }
    return;
  }
  if (answer->bound_certificates()) rpc::PeerBindings::OfProcess().Bind();
  archived_ms_ = answer->archived_ms();
  core_->proposer->SetLane(LaneOf(answer->time_lane()));
  // This request did not name the directory, because the log was not open yet. Register again with it, so that the
  // metadata service can recognize an old copy (trap T51).
  if (log == nullptr) {
    options_.on_cluster(answer->cluster());
    return Register();
  }
  registered_ = true;
  LogInfo("shard", "registered", {{"cluster", answer->cluster()}, {"endpoint", options_.endpoint}});
  options_.on_admitted();
}

v1::ShardReplica* Attendance::AddMember(const replication::MemberStatus& member,
                                        google::protobuf::RepeatedPtrField<v1::ShardReplica>* to) const {
  v1::ShardReplica* replica = to->Add();
  replica->set_replica_id(member.replica.value());
  replica->set_endpoint(member.replica == options_.replica ? options_.endpoint : member.address);
  replica->set_learner(!member.voter);
  replica->set_non_voter(member.non_voter);
  replica->set_group(member.group);
  return replica;
}

void Attendance::Beat() {
  v1::ShardHeartbeatRequest request;
  request.set_shard(core_->shard);
  request.set_cluster(options_.registration.cluster());
  request.set_leader_endpoint(options_.endpoint);
  *request.mutable_statistics() = statistics_->Collect();
  *request.mutable_statistics()->mutable_fsync_locks() = core_->applier->fsync_locks().Get().ids();
  if (const replication::ReplicatedLog* log = core_->proposer->log()) {
    const Membership membership = MembersOf(*log);
    request.set_configuration(membership.position.value());
    const replication::LogStatistics own = log->Statistics();
    for (const replication::MemberStatus& member : membership.members) {
      v1::ShardReplica* replica = AddMember(member, request.mutable_replicas());
      if (member.replica != options_.replica) continue;
      replica->set_incarnation(own.incarnation);
      replica->set_start(own.start_number);
    }
  }
  const MonotonicTime sent = core_->clock->Now();
  const auto answer = metadata_->Heartbeat(request, kTimeout);
  if (EndIfRemoved(answer.status())) return;
  if (!std::exchange(beat_failed_, !answer.ok()) && !answer.ok() && !absl::IsCancelled(answer.status()))
    LogWarn("shard", "the metadata service does not take the heartbeat; trying again", {{"status", answer.status()}});
  if (!answer.ok()) return;
  if (answer->renews_leases() && core_->leases != nullptr) core_->leases->RenewAll(sent);
  writes_are_locked_ = answer->writes_are_locked();
  archived_ms_ = answer->archived_ms();
  core_->proposer->SetLane(LaneOf(answer->time_lane()));
  const WallTime wall = core_->clock->Wall();
  const MonotonicTime now = core_->clock->Now();
  // The metadata service read its clock about half a round trip ago.
  const auto round_trip = std::chrono::duration_cast<std::chrono::milliseconds>(now - sent);
  const int64_t ahead_ms = wall.count() - (answer->wall_ms() + round_trip.count() / 2);
  const bool agrees = std::abs(ahead_ms) <= HybridClock::kMaxAhead.count() + round_trip.count() / 2;
  wall_at_zero_ms_ = agrees ? WallAtZero(wall, now) : kUnknown;
  const WallTime log_ahead = core_->proposer->LogWall() - WallTime(answer->wall_ms()) - round_trip;
  // A metadata service that compares clocks lets all shards run ahead together.
  const bool has_judge = options_.cluster_clock != nullptr && options_.cluster_clock->Look().HasJudge();
  core_->proposer->SetClockIsAhead(!has_judge && log_ahead > 2 * HybridClock::kMaxAhead);
  if (std::exchange(clock_was_off_, !agrees) == agrees) {
    LogWarn("shard",
            agrees ? "the wall clock agrees with the metadata service's again"
                   : "retry records do not expire: the wall clock differs too much from the metadata service's",
            {{"ahead_ms", ahead_ms}});
  }
  ForgetMoves(MigrationId(answer->dead_below()));
  RaiseLevel(answer->feature_level());
  if (answer->metadata_size() > 0) options_.on_metadata({answer->metadata().begin(), answer->metadata().end()});
  FollowLocks(answer->fsync_locks());
}

void Attendance::FollowLocks(const v1::FsyncLocks& locks) {
  constexpr std::chrono::milliseconds kBetweenBeatsUnderLock(200);  // so that writes go on soon after the unlock
  const v1::FsyncLocks known = core_->applier->fsync_locks().Get();
  if (locks.revision() > known.revision() && !std::ranges::equal(locks.ids(), known.ids())) {
    v1::ShardEntry entry;
    *entry.mutable_fsync_locks() = locks;
    // If the entry is not applied, the next heartbeat proposes it again.
    if (core_->proposer->ProposeAndWait(std::move(entry), kTimeout).ok()) loop_->Poke();
  } else if (!known.ids().empty()) {
    std::this_thread::sleep_for(kBetweenBeatsUnderLock);
    loop_->Poke();
  }
}

void Attendance::RaiseLevel(uint32_t level) {
  core_->proposer->SetClusterLevel(LevelFrom(level));
  if (core_->proposer->Knows(level) || *raising_) return;
  const std::vector<replication::MemberStatus> members = core_->proposer->log()->Members();
  const bool all_know = std::all_of(members.begin(), members.end(), [level](const replication::MemberStatus& member) {
    return member.feature_level >= level;
  });
  if (!all_know) return;
  *raising_ = true;
  LogInfo("shard", "raises the feature level", {{"level", level}});
  v1::ShardEntry entry;
  entry.mutable_raise_level()->set_level(level);
  // If the entry is not applied, the next heartbeat proposes it again.
  core_->proposer->Propose(std::move(entry), [raising = raising_](const auto&) { *raising = false; });
}

void Attendance::ForgetMoves(MigrationId below) {
  if (!core_->applier->View()->MayForgetMoves(below) || forgetting_->exchange(true)) return;
  v1::ShardEntry entry;
  entry.mutable_forget_moves()->set_below(below.value());
  // If the entry is not applied, the next heartbeat proposes it again.
  core_->proposer->Propose(std::move(entry), [forgetting = forgetting_](const auto&) { *forgetting = false; });
}

}  // namespace terrane::shard
