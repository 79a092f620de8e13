// Starts the parts of a server in order and stops them in the reverse order.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace terrane {

// A part may use the parts before it, because they start earlier and stop later. Not thread-safe.
class Parts {
 public:
  struct Part {
    std::function<absl::Status()> start;
    std::function<void()> stop;  // null: nothing to stop. Also called if `start` has failed
  };
  explicit Parts(std::vector<Part> parts) : parts_(std::move(parts)) {}

  // Stops at the first part that fails and returns its error. Stop() then stops this part and those before it.
  absl::Status Start() {
    for (const Part& part : parts_) {
      ++started_;
      if (absl::Status status = part.start(); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Stops the started parts in reverse order. May be called twice.
  void Stop() {
    for (; started_ > 0; --started_) {
      if (const auto& stop = parts_[started_ - 1].stop) stop();
    }
  }

 private:
  const std::vector<Part> parts_;
  size_t started_ = 0;
};

}  // namespace terrane
