// Finds messages in the bytes of a connection, and joins those that came in pieces. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/frames/frame.h"

namespace terrane::frames {

class Inbox {
 public:
  // `payload` is valid during the call only.
  using OnMessage = std::function<void(const Header&, std::string_view payload)>;
  explicit Inbox(OnMessage on_message) : on_message_(std::move(on_message)) {}

  // Calls `on_message` for each message that these bytes complete. kInvalidArgument: these are no frames, or a limit is
  // exceeded; close the connection.
  absl::Status Take(std::string_view bytes);

  // Memory for messages that are not complete.
  size_t bytes() const { return rest_.size() + joined_bytes_; }

 private:
  // Returns how many bytes were whole frames.
  absl::StatusOr<size_t> Parse(std::string_view bytes);
  absl::Status Join(Header header, std::string_view payload);

  const OnMessage on_message_;
  std::string rest_;                        // the beginning of a frame
  std::map<uint32_t, std::string> joined_;  // payloads so far, by call
  size_t joined_bytes_ = 0;
};

}  // namespace terrane::frames
