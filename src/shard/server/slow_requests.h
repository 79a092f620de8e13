// Logs the requests of proxies that have taken long at this replica, with the id that the proxy's log has too.
#pragma once

#include <chrono>

#include "common/runtime/line_limit.h"
#include "net/frames/gate.h"

namespace terrane::shard {

class SlowRequests final : public frames::Gate {
 public:
  // `slow`: 0 logs nothing.
  explicit SlowRequests(std::chrono::milliseconds slow) : slow_(slow) {}
  // Admits every request.
  absl::Status Enter(const frames::Arrival& arrival, frames::Call* call) override;

 private:
  class Timed;

  const std::chrono::milliseconds slow_;
  LineLimit lines_;
};

}  // namespace terrane::shard
