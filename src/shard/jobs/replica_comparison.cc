#include "shard/jobs/replica_comparison.h"

#include <algorithm>
#include <map>
#include <thread>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/ownership/state_records.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::seconds kWaitForComparedEntry(3);
constexpr std::chrono::milliseconds kRestForEachChunk(5);
constexpr int kMostSuspects = 100;

}  // namespace

absl::StatusOr<v1::RunningDigests> AnswerComparison(const Core& core, const v1::RunningDigestsRequest& request) {
  if (core.check_first) {
    for (const auto& chunk : request.suspects()) core.check_first(CopyId(chunk.copy_id()), chunk.range().min());
  }
  const Position position(request.position());
  // The view is kept a moment after its position is applied.
  constexpr std::chrono::milliseconds kBetweenLooks(20);
  std::shared_ptr<const storage::ReadView> view = core.applier->kept_views().Take(position);
  for (auto looks = kWaitForComparedEntry / kBetweenLooks; view == nullptr && looks > 0; --looks) {
    std::this_thread::sleep_for(kBetweenLooks);
    view = core.applier->kept_views().Take(position);
  }
  if (view == nullptr) return NotFound("this replica has no view of position ", position.value());
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view));
  v1::RunningDigests digests = RunningDigestsOf(ownership);
  if (request.has_sum() && storage::FromProto(request.sum()) == storage::FromProto(digests.sum()))
    digests.clear_chunks();
  return digests;
}

void ReplicaComparison::Run() {
  if (!core_.proposer->ServingTerm().ok() || !core_.proposer->Knows(kVersion02Level) || peers_.Others().empty()) {
    next_.reset();
    return Keep({});
  }
  if (!next_) next_ = core_.clock->Now() + settings_.FirstDelay();
  if (core_.clock->Now() < *next_) return;
  const int chunks = Compare().value_or(0);
  // A report should end soon after its repair.
  const auto usual = divergences_.empty() ? settings_.interval : settings_.FirstDelay();
  next_ = core_.clock->Now() + std::max(usual, chunks * kRestForEachChunk);
}

absl::StatusOr<int> ReplicaComparison::Compare() {
  v1::ShardEntry entry;
  entry.mutable_keep_view();  // of no copy, because the digests are in the state
  TERRANE_ASSIGN_OR_RETURN(const EntryResult kept,
                           core_.proposer->ProposeAndWait(std::move(entry), kWaitForComparedEntry));
  v1::RunningDigestsRequest request;
  request.set_position(kept.position.value());
  for (const Divergence& divergence : divergences_) {
    if (request.suspects_size() < kMostSuspects) *request.add_suspects() = divergence.chunk;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::RunningDigests own, AnswerComparison(core_, request));
  *request.mutable_sum() = own.sum();
  std::map<ReplicaId, v1::RunningDigests> replicas = {{self_, own}};
  bool all_answer = true;
  bool all_agree = true;
  for (const PeerReplica& peer : peers_.Others()) {
    absl::StatusOr<v1::RunningDigests> theirs = peers_.RunningDigests(peer, request);
    all_answer = all_answer && theirs.ok();
    if (!theirs.ok()) continue;
    const bool agrees = storage::FromProto(theirs->sum()) == storage::FromProto(own.sum());
    all_agree = all_agree && agrees;
    replicas[peer.replica] = agrees ? own : *theirs;
  }
  if (!all_agree) {
    Keep(FindDivergences(replicas));
  } else if (all_answer) {  // otherwise the replica that differs may only be silent
    Keep({});
  }
  return own.chunks_size();
}

void ReplicaComparison::Keep(std::vector<Divergence> divergences) {
  divergences_ = std::move(divergences);
  const std::string finding = DivergenceText(divergences_, *core_.applier->View());
  if (!finding.empty() && finding != Finding()) LogError("shard", "the replicas differ", {{"what", finding}});
  const MutexLock lock(mutex_);
  finding_ = finding;
}

std::string ReplicaComparison::Finding() const {
  const MutexLock lock(mutex_);
  return finding_;
}

}  // namespace terrane::shard
