// The calls of ReplicatedLog::ReadIndex that wait until a majority has confirmed the leadership. The apply thread gives all
// answers.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "raft/replication/apply_thread.h"
#include "raft/replication/replica/shared_core.h"

namespace terrane::replication {

class ReadQueue : private ReplicaPart {
 public:
  using Done = std::function<void(absl::Status)>;

  ReadQueue(SharedCore* shared, ApplyThread* apply) : ReplicaPart(shared), apply_(*apply) {}

  void AddLocked(Done&& done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { new_.push_back(std::move(done)); }
  bool HasNewLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex()) { return !new_.empty(); }
  // Asks the core once for all new reads. A leader refuses them in `spoiled_term`.
  void AskLocked(const std::optional<Term>& spoiled_term) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  // Passes on the core's answer. A confirmed read still waits until its position is applied.
  void AnswerLocked(const raft::ReadState& read) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());
  void FailAllLocked(const absl::Status& why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex());

 private:
  ApplyThread& apply_;

  uint64_t next_context_ ABSL_GUARDED_BY(mutex()) = 1;
  std::vector<Done> new_ ABSL_GUARDED_BY(mutex());
  std::unordered_map<uint64_t, std::vector<Done>> asked_ ABSL_GUARDED_BY(mutex());  // by their context in the core
};

}  // namespace terrane::replication
