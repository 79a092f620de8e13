// The settings of a stream's Kafka producer.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "tools/streams/kafka_library.h"

namespace terrane::tools {

using KafkaSettings = std::unique_ptr<rd_kafka_conf_t, void (*)(rd_kafka_conf_t*)>;

// `text` has the user's lines NAME=VALUE. They may not change a setting on which order and completeness depend. Errors name
// the line, but never a value, because it may be a password.
absl::StatusOr<KafkaSettings> MakeKafkaSettings(const std::string& brokers, std::string_view text);

// The most bytes that key and value of a message may have together.
size_t MostKafkaBytes(const KafkaSettings& settings);

// Sentences about what this version of librdkafka (0x020601ff is 2.6.1) cannot do with the user's settings, each after a
// full stop. For the end of an error.
std::string LimitsOfKafkaLibrary(int version, std::string_view text);

}  // namespace terrane::tools
