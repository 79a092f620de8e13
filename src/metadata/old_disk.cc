#include "metadata/old_disk.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/shard_reports.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kAnswerTime(500);
constexpr std::chrono::milliseconds kBetweenQuestions(100);

}  // namespace

std::string ProofOfNewerState(const State& state, const v1::DescribeResponse& report) {
  const v1::OwnershipState& owned = report.ownership();
  if (owned.dead_below() > state.dead_below()) {
    return StrCat("it knows that move ", owned.dead_below() - 1, " has ended");
  }
  for (const v1::MoveRef& dead : owned.dead()) {
    if (dead.migration_id() >= state.next_migration_id())
      return StrCat("it has taken part in move ", dead.migration_id());
  }
  for (const v1::OwnedChunk& chunk : owned.chunks()) {
    if (chunk.move().migration_id() >= state.next_migration_id()) {
      return StrCat("it has taken part in move ", chunk.move().migration_id());
    }
    if (chunk.copy_id() >= state.next_copy_id()) return StrCat("it has data of collection ", chunk.collection());
  }
  // The id of a forgotten index would be given to another one, and searches would use the wrong entries.
  for (const auto& [id, revision] : report.schema_revisions()) {
    const auto known = state.collections().find(id);
    if (known != state.collections().end() && revision > known->second.record.schema_revision())
      return StrCat("it knows later indexes of collection ", known->second.record.name());
  }
  return "";
}

OldDiskCheck::OldDiskCheck(Node* node, rpc::ChannelPool* pool, std::function<void(const absl::Status&)> on_old)
    : node_(*node), pool_(pool), on_old_(std::move(on_old)), thread_([this] { Run(); }) {}

void OldDiskCheck::StartLeading() {
  MutexLock lock(mutex_);
  leading_ = true;
  wake_.notify_all();
}

std::string OldDiskCheck::Missing(const std::string& except) const {
  MutexLock lock(mutex_);
  if (!asked_) return "the check has just begun";
  std::set<std::string> missing = missing_;
  missing.erase(except);
  return absl::StrJoin(missing, ", ");
}

absl::Status OldDiskCheck::AwaitFirstRound(MonotonicTime deadline) const {
  MutexLock lock(mutex_);
  wake_.wait_for(lock, deadline - Clock::System()->Now(),
                 [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_ || first_round_passed_; });
  if (first_round_passed_) return absl::OkStatus();
  return Unavailable("the metadata leader still asks the shards whether its disk is an old copy");
}

void OldDiskCheck::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    wake_.notify_all();
  }
  if (thread_.joinable()) thread_.join();
}

void OldDiskCheck::Run() {
  MutexLock lock(mutex_);
  wake_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_ || leading_; });
  while (!stopping_) {
    lock.unlock();
    const bool done = Ask();
    lock.lock();
    if (done) return;
    wake_.wait_for(lock, kBetweenQuestions, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stopping_; });
  }
}

bool OldDiskCheck::Ask() {
  const std::vector<replication::MemberStatus> members = node_.Members();
  const bool alone =
      std::count_if(members.begin(), members.end(), [](const auto& member) { return member.voter; }) == 1;
  std::vector<v1::Shard> shards;
  if (alone) {
    node_.Read([&](const State& state) {
      for (const auto& [name, shard] : state.shards()) shards.push_back(shard);
    });
  }
  {
    MutexLock lock(mutex_);
    if (!std::exchange(asked_, true)) {
      for (const v1::Shard& shard : shards) missing_.insert(shard.name());
    }
    if (!alone) missing_.clear();
    std::erase_if(shards, [this](const v1::Shard& shard)
                              ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !missing_.contains(shard.name()); });
  }
  for (const v1::Shard& shard : shards) {
    bool confirmed = false;
    for (const ReplicaAnswer& answer : AskReplicas(pool_, shard, kAnswerTime)) {
      if (!answer.report) continue;
      const std::string proof =
          node_.Read([&](const State& state) { return ProofOfNewerState(state, *answer.report); });
      if (!proof.empty()) {
        on_old_(FailedPrecondition("the metadata on this disk is an old copy: shard ", shard.name(), " at ",
                                   answer.replica.endpoint(), " is newer, because ", proof));
        return true;
      }
      // Followers may lag behind.
      confirmed = confirmed || answer.report->leader() || shard.replicas_size() == 1;
    }
    if (!confirmed) continue;
    MutexLock lock(mutex_);
    missing_.erase(shard.name());
  }
  MutexLock lock(mutex_);
  first_round_passed_ = true;
  wake_.notify_all();
  return missing_.empty();
}

}  // namespace terrane::metadata
