// Answers Metadata.CompareClocks: holds a poll of clocks for each term in which this node leads (common/runtime/clock_poll.h).
#pragma once

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/runtime/clock_poll.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

class Node;

// Thread-safe.
class ClockJudge {
 public:
  // `node` must outlive this object.
  explicit ClockJudge(Node* node) : node_(*node) {}

  // Waits for no disk. Also answers before the leader serves, because that one waits for the first verdict. kUnavailable
  // with NOT_LEADER: this node does not lead.
  absl::Status Answer(const v1::CompareClocksRequest& request, v1::CompareClocksResponse* response);

 private:
  ClockPoll::Electorate CountElectorate() const;

  Node& node_;
  Mutex mutex_;
  Term term_ ABSL_GUARDED_BY(mutex_);
  uint64_t poll_id_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<ClockPoll> poll_ ABSL_GUARDED_BY(mutex_);
  ClockVerdict verdict_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime next_count_ ABSL_GUARDED_BY(mutex_){0};
};

}  // namespace terrane::metadata
