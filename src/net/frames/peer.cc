#include "net/frames/peer.h"

#include <algorithm>
#include <vector>

#include "net/frames/errors.h"

namespace terrane::frames {

void Peer::Call(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request, MonotonicTime deadline,
                Then then) {
  pending_.emplace(call, Pending{deadline, std::move(then)});
  WakeBy(deadline);
  Begin(call, method, request, deadline);
}

void Peer::End(uint32_t call, absl::Status status, const Reply& reply) {
  const auto pending = pending_.find(call);
  if (pending == pending_.end()) return;
  const Then then = std::move(pending->second.then);
  pending_.erase(pending);
  then(std::move(status), reply);
}

void Peer::EndAll(const absl::Status& status) {
  const auto pending = std::exchange(pending_, {});
  for (const auto& [call, one] : pending) one.then(status, {});
}

void Peer::Cancel(uint32_t call) {
  if (!pending_.contains(call)) return;
  Abandon(call);
  End(call, absl::CancelledError("the call was cancelled"), {});
}

void Peer::WakeBy(MonotonicTime deadline) {
  if (deadline >= wakes_at_) return;
  wakes_at_ = deadline;
  WakeAt(deadline);
}

void Peer::Expire() {
  const MonotonicTime now = Clock::System()->Now();
  if (now < wakes_at_) return;  // a later alarm than the one that counts
  wakes_at_ = MonotonicTime::max();
  std::vector<uint32_t> late;
  MonotonicTime next = MonotonicTime::max();
  for (const auto& [call, pending] : pending_) {
    if (pending.deadline <= now) {
      late.push_back(call);
    } else {
      next = std::min(next, pending.deadline);
    }
  }
  if (next != MonotonicTime::max()) WakeBy(next);
  for (const uint32_t call : late) {
    Abandon(call);
    End(call, NoAnswer(), {});
  }
}

}  // namespace terrane::frames
