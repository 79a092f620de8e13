// What the metadata leader hears from the nodes of `terrane serve`. Kept in memory only; a new leader hears it again within a
// second.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "metadata/node_planner/snapshot.h"

namespace terrane::metadata {

// After this time without a heartbeat, a node does not count as answering.
inline constexpr std::chrono::seconds kNodeSilence(3);

// Thread-safe. Nodes are named by the ids of their directories.
class NodeRegistry {
 public:
  explicit NodeRegistry(Clock* clock) : clock_(clock), listening_since_(clock->Now()) {}

  struct Heartbeat {
    std::chrono::milliseconds uptime{0};
    bool stops = false;
    bool wants_restart = false;
    bool could_found = false;
  };
  struct Answer {
    MonotonicTime first_heard{0};  // by this leader
    bool is_news = false;          // for the planner
    bool may_restart = false;
  };
  // A node that was silent for `long_silence` is unsteady for some time.
  Answer Heard(const std::string& id, const Heartbeat& heartbeat, std::chrono::seconds long_silence);
  void AllowRestart(const std::string& id);
  // Fills in what heartbeats tell. Returns for how long the node's process has run.
  std::chrono::milliseconds Describe(const std::string& id, node_planner::Node* node) const;
  // Whether each living node has had time to report.
  bool Settled() const;
  // Another node has led until now, or will lead.
  void Clear();

 private:
  struct Report {
    MonotonicTime first_heard{0};
    MonotonicTime heard{0};
    MonotonicTime started{0};
    MonotonicTime unsteady_until{0};
    MonotonicTime may_restart_until{0};
    std::optional<MonotonicTime> wants_restart_since;
    bool stops = false;
    bool could_found = false;
  };

  Clock* const clock_;
  mutable Mutex mutex_;
  std::map<std::string, Report> reports_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime listening_since_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
