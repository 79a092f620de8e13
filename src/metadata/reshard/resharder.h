// Runs the steps of reshardings (reshard_stages.h) on a thread of the metadata leader. Each step begins with the stored
// record, so a new leader continues where the last one was.
#pragma once

#include <optional>
#include <string>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/loop_thread.h"

namespace terrane::metadata {

class Node;

// What one step leaves to the next in this process.
struct ReshardMemory {
  uint64_t numbers = 0;  // that it has given to entries
  uint64_t indexed = 0;  // schema revision of the new collection whose chunks were seen to have all indexes
  Term term;
  MonotonicTime leads_since{};  // in that term
};

// Thread-safe. Only Stop blocks. `node` must outlive this object.
class Resharder {
 public:
  explicit Resharder(Node* node) : node_(*node), loop_([this] { Run(); }) {}
  ~Resharder() { Stop(); }

  // nullopt: this node no longer leads.
  void Lead(std::optional<Term> term);
  // Call it when collections or moves have changed.
  void Changed();
  // Why the last step of this resharding has failed; empty: it has not.
  std::string Waiting(uint64_t id) const;
  void Stop();

 private:
  struct Pause;
  void Run();
  Pause RunSteps(Term term);

  Node& node_;
  mutable Mutex mutex_;
  std::optional<Term> term_ ABSL_GUARDED_BY(mutex_);
  uint64_t waiting_id_ ABSL_GUARDED_BY(mutex_) = 0;
  std::string waiting_ ABSL_GUARDED_BY(mutex_);
  ReshardMemory memory_;  // only the thread uses it
  LoopThread loop_;
};

}  // namespace terrane::metadata
