// A topic of Kafka as the target of a stream: one message for each event.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "tools/streams/stream_address.h"
#include "tools/streams/stream_target.h"

namespace terrane::tools {

struct KafkaOptions {
  std::string settings;  // the user's lines NAME=VALUE
  bool canonical = false;
  bool key_with_collection = false;
  std::chrono::milliseconds patience{};  // with brokers that do not answer
  bool is_endless = false;               // once the topic is open, the target waits for them without limit
  std::function<bool()> cancelled;       // true ends the waiting with kCancelled
  std::function<void(const std::string&)> warn;
};

// Returns when a broker has described the topic. Sends no message.
absl::StatusOr<std::unique_ptr<StreamTarget>> OpenStreamTopic(const StreamAddress& address, KafkaOptions options);

}  // namespace terrane::tools
