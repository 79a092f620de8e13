// Turns change events into lines of files and messages of Kafka. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::tools {

// One line of JSON, without its end. The token comes first, wherever a pipeline has put it.
std::string LineOfEvent(std::string_view event, bool canonical);

// So many bytes at the beginning of a line hold its token.
inline constexpr size_t kHeadOfEventLine = 512;
// Empty: LineOfEvent has not made this line.
std::string_view TokenOfLine(std::string_view head);
// Whether a crash can leave this of a line. A power cut may leave zeros in place of the last bytes.
bool IsBeginningOfEventLine(std::string_view head);

struct KafkaMessage {
  std::string key;
  std::string value;
  bool is_for_all_partitions = false;  // the event is about a whole collection or database
  bool is_shortened = false;
};
// If key and value would have more than `most_bytes`, the value says only which document has changed.
// kFailedPrecondition: a pipeline has removed the key.
absl::StatusOr<KafkaMessage> MessageOfEvent(std::string_view event, bool canonical, size_t most_bytes,
                                            bool key_with_collection = false);

}  // namespace terrane::tools
