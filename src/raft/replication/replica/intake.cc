#include "raft/replication/replica/intake.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/runtime/files_at_rest.h"

namespace terrane::replication {
namespace {

// It leaves out the first entry of a term, which must pass so that a new leader can serve reads.
std::optional<uint64_t> BytesOfData(const PeerBatch& batch) {
  std::optional<uint64_t> bytes;
  for (const raft::Message& message : batch.messages) {
    for (const raft::Entry& entry : message.entries) {
      if (entry.type == raft::EntryType::kNormal) bytes = bytes.value_or(0) + entry.data.size();
    }
  }
  return bytes;
}

}  // namespace

Intake::Intake(SharedCore* shared, StartId start, DiskGauge* disk, Inbox* inbox, const CheckpointDownload* download,
               const StateHealth* health, BatchHandler* handler, ApplyThread* apply)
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
  Handle(std::move(*batch));
  return true;
}

void Intake::TakeWaiting() {
  const MutexLock turn(handler_.turn());
  std::deque<PeerBatch> batches = inbox_.TakeAll();
  while (!held_.empty() && !MustHold(held_.front())) {
    held_bytes_ -= InboxCostOf(held_.front());
    PeerBatch batch = std::move(held_.front());
    held_.pop_front();
    Handle(std::move(batch));
  }
  for (PeerBatch& batch : batches) {
    if (LockOfThisMember() == MemberLock::kOfSecondary) {  // the leader repeats its offer
      std::erase_if(batch.messages,
                    [](const raft::Message& m) { return m.type == raft::MessageType::kInstallSnapshot; });
    }
    if (!held_.empty() || MustHold(batch)) Hold(&batch);
    Handle(std::move(batch));
  }
  holding_ = !held_.empty();
  WakeIfHeldInVain();  // the state machine may have caught up since the check
}

void Intake::Handle(PeerBatch batch) {
  const uint64_t bytes = BytesOfData(batch).value_or(0);
  handler_.Handle(std::move(batch));
  disk_.NoteEntries(bytes);
}

bool Intake::MustHold(const PeerBatch& batch) const {
  if (IsBehind()) return true;
  const std::optional<uint64_t> bytes = BytesOfData(batch);
  return bytes && TakesNoData(disk_.HasRoomFor(*bytes));
}

bool Intake::TakesNoData(bool has_room) const {
  if (LockOfThisMember() == MemberLock::kOfSecondary) return true;
  if (has_room) return false;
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

// Each append waits alone, because a small disk may never have room for all at once.
void Intake::Hold(PeerBatch* batch) {
  std::vector<raft::Message> others;
  for (raft::Message& message : std::exchange(batch->messages, {})) {
    if (message.type != raft::MessageType::kAppend) {
      others.push_back(std::move(message));
      continue;
    }
    PeerBatch held = *batch;
    held.greeting = false;
    held.messages.push_back(std::move(message));
    const uint64_t cost = InboxCostOf(held);
    if (held_bytes_ + cost > options_.max_inbox_bytes && !held_.empty()) continue;  // Raft sends lost messages again
    held_bytes_ += cost;
    held_.push_back(std::move(held));
  }
  batch->messages = std::move(others);
}

}  // namespace terrane::replication
