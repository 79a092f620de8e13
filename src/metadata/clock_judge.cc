#include "metadata/clock_judge.h"

#include <functional>
#include <string>
#include <unordered_set>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "net/rpc/status.h"

namespace terrane::metadata {
namespace {

// A count reads all votes and replicas. So a large cluster counts a few times a second, not for each vote.
constexpr std::chrono::microseconds kRestPerCountedClock(50);

v1::CompareClocksResponse::Kind KindOfVerdict(const ClockVerdict& verdict) {
  switch (verdict.kind) {
    case ClockVerdict::Kind::kTooFew:
      return v1::CompareClocksResponse::TOO_FEW;
    case ClockVerdict::Kind::kUnsure:
      return v1::CompareClocksResponse::UNSURE;
    case ClockVerdict::Kind::kSure:
      return v1::CompareClocksResponse::SURE;
    case ClockVerdict::Kind::kWait:
      break;
  }
  return v1::CompareClocksResponse::WAIT;
}

// Sums of such numbers cannot overflow, and they fit into a hybrid time.
bool IsPossibleClock(int64_t ms) {
  constexpr int64_t kLimit = int64_t{1} << 46;
  return ms > -kLimit && ms < kLimit;
}

}  // namespace

absl::Status ClockJudge::Answer(const v1::CompareClocksRequest& request, v1::CompareClocksResponse* response) {
  const replication::LeaderState leader = node_.log().Leader();
  if (!leader.is_leader) {
    TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
    return rpc::NotLeader("");
  }
  if (!IsPossibleClock(request.zero_ms()) || !IsPossibleClock(request.standing_zero_ms()) ||
      !IsPossibleClock(request.runs_ahead_at_ms())) {
    return InvalidArgument("no clock shows this time");
  }
  HybridClock& hybrid = node_.command_times().clock();
  hybrid.RunAheadWith(WallTime(request.runs_ahead_at_ms()));

  const MutexLock lock(mutex_);
  const MonotonicTime now = node_.clock()->Now();
  if (!poll_ || term_ < leader.term) {
    term_ = leader.term;
    poll_id_ = std::hash<std::string>()(NewUniqueBytes()) | 1U;
    poll_.emplace(now);
    next_count_ = now;
  }
  if (request.poll() == poll_id_) {
    ClockVote vote{request.machine(), WallTime(request.zero_ms()), request.jumped(), std::nullopt};
    if (request.has_standing_zero_ms()) vote.standing = WallTime(request.standing_zero_ms());
    poll_->Vote(StrCat(request.machine(), " ", request.process()), std::move(vote), now);
  }
  if (now >= next_count_) {
    const ClockPoll::Electorate electorate = CountElectorate();
    verdict_ = poll_->Count(electorate, now);
    constexpr size_t kFewClocks = 50;
    const size_t clocks = std::max(poll_->size(), electorate.registered);
    next_count_ = now + kRestPerCountedClock * static_cast<int64_t>(clocks > kFewClocks ? clocks : 0);
  }
  response->set_poll(poll_id_);
  response->set_now_ns(now.count());
  response->set_kind(KindOfVerdict(verdict_));
  response->set_zero_ms(verdict_.zero.count());
  response->set_runs_ahead_at_ms(hybrid.RunsAheadAt().value_or(WallTime(0)).count());
  return absl::OkStatus();
}

ClockPoll::Electorate ClockJudge::CountElectorate() const {
  ClockPoll::Electorate electorate;
  std::unordered_set<std::string> endpoints;
  for (replication::MemberStatus& member : node_.Members()) {
    electorate.metadata_voters += member.voter ? 1 : 0;
    endpoints.insert(std::move(member.address));
  }
  node_.Read([&](const State& state) {
    for (const auto& [name, shard] : state.shards()) {
      for (const v1::ShardReplica& replica : shard.replicas()) endpoints.insert(replica.endpoint());
    }
  });
  electorate.registered = endpoints.size();
  return electorate;
}

}  // namespace terrane::metadata
