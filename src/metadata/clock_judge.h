// Answers Metadata.CompareClocks: holds a poll of clocks for each term in which this node leads (common/runtime/clock_poll.h).
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>

#include "absl/status/status.h"
#include "common/base/ids.h"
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
  std::mutex mutex_;
  Term term_;
  uint64_t poll_id_ = 0;
  std::optional<ClockPoll> poll_;
  ClockVerdict verdict_;
  MonotonicTime next_count_{0};
};

}  // namespace terrane::metadata
