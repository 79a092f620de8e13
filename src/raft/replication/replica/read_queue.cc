#include "raft/replication/replica/read_queue.h"

#include "common/base/status.h"
#include "raft/replication/replica/refusals.h"

namespace terrane::replication {

void ReadQueue::AskLocked(const std::optional<Term>& spoiled_term) {
  const uint64_t context = next_context_++;
  std::vector<Done> reads = std::exchange(new_, {});
  const bool serves = core_.IsLeader() && spoiled_term != core_.term();
  const raft::Refusal refusal = serves ? core_.ReadIndex(context) : raft::Refusal::kNotLeader;
  if (refusal == raft::Refusal::kNone) {
    asked_[context] = std::move(reads);
  } else {
    for (auto& done : reads) {
      apply_.PushTask([done = std::move(done), status = Unavailable(ExplainRefusal(refusal))] { done(status); });
    }
  }
}

void ReadQueue::AnswerLocked(const raft::ReadState& read) {
  auto it = asked_.find(read.context);
  if (it == asked_.end()) return;
  for (auto& done : it->second) {
    if (read.confirmed) {
      apply_.WhenApplied(read.index, [this, index = read.index, done = std::move(done)] {
        // When the log stops, this is called although `index` may not be applied.
        done(shared_.IsDead() || apply_.applied() < index ? LogStopped() : absl::OkStatus());
      });
    } else {
      apply_.PushTask([done = std::move(done)] { done(Unavailable("leadership was lost during the read")); });
    }
  }
  asked_.erase(it);
}

void ReadQueue::FailAllLocked(const absl::Status& why) {
  for (auto& [context, dones] : std::exchange(asked_, {})) {
    for (auto& done : dones) apply_.PushTask([done = std::move(done), why] { done(why); });
  }
  for (auto& done : std::exchange(new_, {})) apply_.PushTask([done = std::move(done), why] { done(why); });
}

}  // namespace terrane::replication
