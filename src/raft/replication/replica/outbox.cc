#include "raft/replication/replica/outbox.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/runtime/logging.h"
#include "raft/replication/election_time.h"

namespace terrane::replication {
namespace {

constexpr MonotonicTime kGreetingInterval = std::chrono::milliseconds(50);
constexpr uint64_t kGreetingsForAWarning = 400;

}  // namespace

void Outbox::SendLocked(std::vector<raft::Message> messages) {
  if (messages.empty() || options_.transport == nullptr) return;
  std::map<std::pair<ReplicaId, bool>, std::vector<raft::Message>> lanes;
  for (raft::Message& message : messages) {
    const bool is_vote =
        message.type == raft::MessageType::kVoteAnswer || message.type == raft::MessageType::kPreVoteAnswer;
    if (is_vote && message.directory != membership_.HeardOf(message.to).incarnation) {
      // It counts only for the directory that has asked.
      PeerBatch batch = MakeBatchLocked(message.to);
      batch.acknowledged = {message.directory, 0};
      batch.messages.push_back(std::move(message));
      PostLocked(std::move(batch), true);
      continue;
    }
    lanes[{message.to, message.IsUrgent()}].push_back(std::move(message));
  }
  for (auto& [lane, batch] : lanes) SendBatchLocked(lane.first, false, lane.second, std::move(batch));
}

PeerBatch Outbox::MakeBatchLocked(ReplicaId to) const {
  PeerBatch batch;
  batch.cluster = options_.identity.cluster;
  batch.group = options_.identity.group;
  batch.from = options_.identity.replica;
  batch.to = to;
  batch.start = start_;
  batch.acknowledged = membership_.HeardOf(to);
  batch.joining = membership_.Joining();
  batch.feature_level = options_.feature_level;
  batch.held_up = health_.held_up();
  if (options_.epoch) batch.epoch = membership_.HasEmptyLog() ? Membership::kNoEpoch : options_.epoch();
  return batch;
}

void Outbox::SendBatchLocked(ReplicaId to, bool greeting, bool urgent, std::vector<raft::Message> messages) {
  PeerBatch batch = MakeBatchLocked(to);
  batch.greeting = greeting;
  if (urgent) conditions_.AttachLocked(&batch);
  // A joiner's log may end where the configuration names an earlier directory of the peer, which would then ignore it.
  if (greeting && batch.joining) batch.acknowledged = {};
  batch.messages = std::move(messages);
  PostLocked(std::move(batch), urgent);
}

void Outbox::PostLocked(PeerBatch batch, bool urgent) {
  if (options_.hybrid != nullptr && std::ranges::any_of(batch.messages, CarriesTime))
    batch.hybrid_time = options_.hybrid->Latest();
  options_.transport->Send(std::move(batch), urgent);
}

void Outbox::GreetLocked(std::optional<MonotonicTime> fresh_as_of, MonotonicTime now) {
  // Voters without a leader ask for votes. A learner would be silent, and a process that has lost the directory of the only
  // voter would not learn of the group.
  const bool forsaken = core_.configuration().IsLearner(options_.identity.replica) &&
                        (!fresh_as_of || now - *fresh_as_of > options_.timeouts.election_min);
  if ((!membership_.MustGreet() && !forsaken) || now < next_greeting_) return;
  next_greeting_ = now + kGreetingInterval;
  if (membership_.Joining() && ++greetings_ % kGreetingsForAWarning == 0) {
    LogWarn("replication", "still waits to be added to its group",
            {{"group", options_.identity.group},
             {"replica", options_.identity.replica},
             {"term", core_.term()},
             {"leader", core_.leader()},
             {"last", core_.last_index()}});
  }
  for (ReplicaId other : membership_.Others()) SendBatchLocked(other, true, true, {});
}

}  // namespace terrane::replication
