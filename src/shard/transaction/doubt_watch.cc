#include "shard/transaction/doubt_watch.h"

#include <set>

#include "common/runtime/logging.h"
#include "net/rpc/transaction_errors.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void DoubtWatch::AskAll() {
  const std::vector<Doubt> due =
      doubts_.Due(*core_.applier->locks().All(), core_.clock->Now(), core_.proposer->LogWall());
  if (!core_.proposer->ServingTerm().ok()) return;
  absl::Status failure;
  std::set<std::string> silent;  // such a shard delays the questions to the others only once
  for (const Doubt& doubt : due) {
    const absl::StatusOr<v1::FindShardResponse> owner = others_.Find(doubt.OwnerRequest());
    failure.Update(owner.status());
    if (rpc::IsUnanswered(owner.status())) break;
    if (!owner.ok()) continue;
    const std::optional<v1::AskOutcomeRequest> question = doubt.Question(*owner);
    if (!question) Resolve(doubt.Aborted());
    if (!question || silent.contains(owner->route().shard())) continue;
    const absl::StatusOr<v1::AskOutcomeResponse> answer = others_.AskOutcome(*owner, *question);
    if (answer.ok() && answer->has_resolve()) Resolve(answer->resolve());
    if (answer.ok() && answer->lacks_chunk() && IsStillTheOwner(doubt, *owner)) Resolve(doubt.Aborted());
    if (rpc::IsUnanswered(answer.status())) silent.insert(owner->route().shard());
    failure.Update(answer.status());
  }
  if (!std::exchange(warned_, !failure.ok()) && !failure.ok() && !absl::IsCancelled(failure)) {
    LogWarn("shard", "documents stay locked, because the outcome of a transaction is not known; asking again",
            {{"transactions", due.size()}, {"status", failure}});
  }
}

// Then no move has taken the chunk away, but the drop of its collection. That drop has waited for all commits.
bool DoubtWatch::IsStillTheOwner(const Doubt& doubt, const v1::FindShardResponse& before) {
  const absl::StatusOr<v1::FindShardResponse> now = others_.Find(doubt.OwnerRequest());
  return now.ok() && now->route().SerializeAsString() == before.route().SerializeAsString();
}

void DoubtWatch::Resolve(const v1::ResolveEntry& resolve) {
  LogInfo("shard", "resolves a transaction without its proxy",
          {{"outcome", resolve.commit_time() != 0 ? "committed" : "aborted"}});
  // If it is not applied, the next round asks again.
  core_.transactions->ResolveAll(resolve, [](const absl::Status&) {});
}

}  // namespace terrane::shard
