// Loads librdkafka when it is first needed, so that other commands start without it and the libraries that it needs.
#pragma once

#include <librdkafka/rdkafka.h>

#include "absl/status/status.h"

namespace terrane::tools {

#define TERRANE_KAFKA_FUNCTIONS(F) \
  F(conf_destroy)                  \
  F(conf_get)                      \
  F(conf_new)                      \
  F(conf_set)                      \
  F(conf_set_dr_msg_cb)            \
  F(conf_set_error_cb)             \
  F(conf_set_log_cb)               \
  F(conf_set_opaque)               \
  F(destroy)                       \
  F(err2str)                       \
  F(fatal_error)                   \
  F(flush)                         \
  F(last_error)                    \
  F(metadata)                      \
  F(metadata_destroy)              \
  F(new)                           \
  F(poll)                          \
  F(produce)                       \
  F(purge)                         \
  F(topic_destroy)                 \
  F(topic_new)                     \
  F(version)

// The members have the names of the functions.
struct KafkaLibrary {
  absl::Status status;  // call the functions only if it is OK
#define TERRANE_KAFKA_MEMBER(name) decltype(&::rd_kafka_##name) rd_kafka_##name = nullptr;
  TERRANE_KAFKA_FUNCTIONS(TERRANE_KAFKA_MEMBER)
#undef TERRANE_KAFKA_MEMBER
};

// Thread-safe.
const KafkaLibrary& Kafka();

}  // namespace terrane::tools
