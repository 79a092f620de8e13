#include "raft/replication/replica/intake.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/runtime/files_at_rest.h"

namespace terrane::replication {

Intake::Intake(SharedCore* shared, StartId start, const DiskGauge* disk, Inbox* inbox,
               const CheckpointDownload* download, const StateHealth* health, BatchHandler* handler, ApplyThread* apply)
    : ReplicaPart(shared),
      start_(start),
      disk_(*disk),
      inbox_(*inbox),
      download_(*download),
      health_(*health),
      handler_(*handler),
      apply_(*apply) {}

// Nearly all batches are appends and their answers, between replicas that know each other. Waking the loop would cost more
// than they do.
bool Intake::TakeAtOnce(PeerBatch* batch) {
  const auto replicates = [](const raft::Message& message) {
    return message.type == raft::MessageType::kAppend || message.type == raft::MessageType::kAppendAnswer;
  };
  if (batch->acknowledged != start_ || batch->greeting || !batch->address.empty() || batch->messages.empty() ||
      !std::ranges::all_of(batch->messages, replicates))
    return false;
  if (!handler_.turn().try_lock()) return false;
  const MutexLock turn(handler_.turn(), std::adopt_lock);
  if (!held_.empty() || MustHold(*batch) || !inbox_.IsEmpty()) return false;
  handler_.Handle(std::move(*batch));
  return true;
}

void Intake::TakeWaiting() {
  const MutexLock turn(handler_.turn());
  std::deque<PeerBatch> batches = inbox_.TakeAll();
  while (!held_.empty() && !MustHold(held_.front())) {
    held_bytes_ -= InboxCostOf(held_.front());
    PeerBatch batch = std::move(held_.front());
    held_.pop_front();
    handler_.Handle(std::move(batch));
  }
  for (PeerBatch& batch : batches) {
    if (LockOfThisMember() == MemberLock::kOfSecondary) {  // the leader repeats its offer
      std::erase_if(batch.messages,
                    [](const raft::Message& m) { return m.type == raft::MessageType::kInstallSnapshot; });
    }
    if (!held_.empty() || MustHold(batch)) Hold(&batch);
    handler_.Handle(std::move(batch));
  }
  holding_ = !held_.empty();
  WakeIfHeldInVain();  // the state machine may have caught up since the check
}

// The first entry of a term passes, so that a new leader can serve reads.
bool Intake::MustHold(const PeerBatch& batch) const {
  const auto has_data = [](const raft::Message& message) {
    return std::ranges::count(message.entries, raft::EntryType::kNormal, &raft::Entry::type) > 0;
  };
  return IsBehind() || (TakesNoData() && std::ranges::any_of(batch.messages, has_data));
}

bool Intake::TakesNoData() const {
  if (LockOfThisMember() == MemberLock::kOfSecondary) return true;
  if (!disk_.IsNearlyFull()) return false;
  const MutexLock lock(mutex());
  return !download_.fetched();
}

bool Intake::IsBehind() const {
  if (apply_.queued_bytes() > options_.max_unapplied_bytes || apply_.IsFarBehind()) return true;
  const std::optional<DiskSpace> space = disk_.Space();
  if (!space || space->free_bytes >= disk_.Reserve(*space) / 2) return false;
  // A replica that applies nothing cannot cut its log, which would fill the disk. But a fetched state is installed only
  // after the log has reached its position.
  const MutexLock lock(mutex());
  return (health_.IsLackingLocked() || !health_.held_up().empty()) && !download_.fetched();
}

void Intake::Hold(PeerBatch* batch) {
  PeerBatch held = *batch;
  const auto is_append = [](const raft::Message& m) { return m.type == raft::MessageType::kAppend; };
  std::erase_if(held.messages, [&](const raft::Message& m) { return !is_append(m); });
  std::erase_if(batch->messages, is_append);
  if (held.messages.empty()) return;
  held.greeting = false;
  const uint64_t cost = InboxCostOf(held);
  if (held_bytes_ + cost > options_.max_inbox_bytes && !held_.empty()) return;  // Raft sends lost messages again
  held_bytes_ += cost;
  held_.push_back(std::move(held));
}

}  // namespace terrane::replication
