// The place to which `terrane stream run` delivers events.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::tools {

// Not thread-safe.
class StreamTarget {
 public:
  virtual ~StreamTarget() = default;

  // The token of the last event that the target had when it was opened. Empty: it had none, or cannot tell.
  virtual std::string LastToken() const = 0;
  // Delivers these BSON events, which may be none. Blocks until all are durable. After an error the target may have some of
  // them, but never an event of a document without the earlier ones. It must not be used again then.
  virtual absl::Status Deliver(std::span<const std::string_view> events) = 0;
};

}  // namespace terrane::tools
