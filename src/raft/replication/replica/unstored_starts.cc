#include "raft/replication/replica/unstored_starts.h"

#include <utility>
#include <vector>

#include "common/base/status.h"

namespace terrane::replication {
namespace {

constexpr size_t kMostUnstoredBatches = 1024;

// Whether the receiver would rely on what the sender's directory holds.
bool IsPromise(const raft::Message& message) {
  using enum raft::MessageType;
  return message.type == kVote || message.type == kVoteAnswer || message.type == kAppendAnswer ||
         message.type == kSnapshotAnswer;
}

}  // namespace

void UnstoredStarts::HoldLocked(PeerBatch* batch) {
  std::vector<raft::Message> messages = std::exchange(batch->messages, {});
  PeerBatch held = *batch;
  held.condition.reset();
  batch->greeting = false;
  for (raft::Message& message : messages) (IsPromise(message) ? held : *batch).messages.push_back(std::move(message));
  // Raft sends lost messages again, and the next batch of the peer asks again for its start to be stored.
  if (held_.size() >= kMostUnstoredBatches) return;
  if (held_.empty() && !thread_.Post([this] { Store(); })) return;
  held_.push_back(std::move(held));
}

// A batch that is still too early afterwards is held again.
void UnstoredStarts::Store() {
  if (absl::Status stored = directory_.StorePeers(); !stored.ok()) {
    return driver_.Fatal(Annotate(stored, "cannot store a peer's start number"));
  }
  MutexLock lock(mutex());
  std::deque<PeerBatch> batches = std::exchange(held_, {});
  lock.unlock();
  for (PeerBatch& batch : batches) receiver_.OnBatch(std::move(batch));
}

}  // namespace terrane::replication
