#include "migration/transfer/peer_audit.h"

#include <algorithm>
#include <future>
#include <string>
#include <vector>

#include "absl/synchronization/notification.h"
#include "absl/time/time.h"
#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"
#include "storage/digest.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kLook{20};
constexpr std::chrono::milliseconds kProgressTimeout{10000};

// Asks one voter until its audit has ended.
absl::StatusOr<v1::AuditResponse> AwaitAudit(PeerReplicas* peers, const PeerReplica& voter, const PeerAudit& audit,
                                             const v1::AuditRequest& request, absl::Notification* stopped) {
  const Clock* clock = Clock::System();
  const MonotonicTime began = clock->Now();
  MonotonicTime progress = began;
  int64_t bytes = -1;
  bool begun = false;
  while (true) {
    const absl::StatusOr<v1::AuditResponse> answer =
        peers->Audit(voter, request, begun ? std::min(kProgressTimeout, audit.first_answer) : audit.first_answer);
    if (answer.ok() && !answer->under_way()) return answer;
    if (answer.ok()) {
      begun = true;
      if (answer->bytes() != bytes) progress = clock->Now();
      bytes = answer->bytes();
    } else if (!begun || (!absl::IsUnavailable(answer.status()) && !absl::IsDeadlineExceeded(answer.status()))) {
      return answer;
    }
    if (clock->Now() - progress > audit.patience) {
      if (!answer.ok()) return answer;
      return Unavailable("it has hashed ", bytes, " bytes and makes no progress");
    }
    // Often at first, so that asking adds little to a short audit.
    const MonotonicTime soon = std::chrono::milliseconds(2) + (clock->Now() - began) / 40;
    if (stopped->WaitForNotificationWithTimeout(absl::FromChrono(std::min<MonotonicTime>(soon, audit.ask_again)))) {
      return MakeStatus(absl::StatusCode::kCancelled, "the audit was stopped");
    }
  }
}

}  // namespace

absl::Status AuditPeers(PeerReplicas* peers, const PeerAudit& audit, const std::function<bool()>& cancelled) {
  std::vector<PeerReplica> voters = peers->Others();
  std::erase_if(voters, [](const PeerReplica& peer) { return !peer.voter; });
  v1::AuditRequest request;
  request.set_copy_id(audit.copy.value());
  *request.mutable_range() = ToProto(audit.range);
  request.set_any_replica(true);
  request.set_min_position(audit.position.value());
  request.set_run(audit.run);
  absl::Notification stopped;
  std::vector<std::future<absl::StatusOr<v1::AuditResponse>>> answers;
  for (const PeerReplica& voter : voters) {
    answers.push_back(std::async(std::launch::async, [peers, voter, &audit, &request, &stopped] {
      return AwaitAudit(peers, voter, audit, request, &stopped);
    }));
  }
  size_t sound = 1;
  std::string damaged;
  std::string silent;
  for (size_t i = 0; i < voters.size(); ++i) {
    while (answers[i].wait_for(kLook) != std::future_status::ready) {
      if (!cancelled()) continue;
      if (!stopped.HasBeenNotified()) stopped.Notify();
      peers->Stop();
    }
    const absl::StatusOr<v1::AuditResponse> answer = answers[i].get();
    const std::string name = StrCat("replica ", voters[i].replica.value(), " at ", voters[i].endpoint);
    if (!answer.ok() && absl::IsDataLoss(answer.status())) {
      StrAppend(&damaged, damaged.empty() ? "" : "; ", name, ": ", MessageOf(answer.status()));
    } else if (!answer.ok()) {
      StrAppend(&silent, "; ", name, ": ", MessageOf(answer.status()));
    } else if (storage::FromProto(answer->scanned()) != storage::FromProto(answer->running())) {
      StrAppend(&damaged, damaged.empty() ? "" : "; ", name, ": ", answer->detail());
    } else {
      ++sound;
    }
  }
  if (cancelled()) return MakeStatus(absl::StatusCode::kCancelled, "the verification was stopped");
  if (!damaged.empty()) {
    return rpc::WithReason(DataLoss("copy ", audit.copy.value(), " is damaged on the target's ", damaged),
                           v1::ErrorDetail::DIGEST_MISMATCH);
  }
  if (sound <= (voters.size() + 1) / 2) {
    return Unavailable("only ", sound, " of ", voters.size() + 1, " replicas could check their copy", silent);
  }
  if (!silent.empty()) {
    LogWarn("verify", "a voter of the target was not verified", {{"copy", audit.copy}, {"why", silent.substr(2)}});
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
