#include "tools/streams/kafka_library.h"

#include <dlfcn.h>

#include "common/base/status.h"

namespace terrane::tools {
namespace {

KafkaLibrary WithoutKafka(const char* cause) {
  return {.status = FailedPrecondition("kafka:// needs the package librdkafka1: ", cause)};
}

KafkaLibrary LoadKafka() {
  void* const handle = dlopen("librdkafka.so.1", RTLD_NOW);
  if (handle == nullptr) return WithoutKafka(dlerror());
  KafkaLibrary library;
#define TERRANE_KAFKA_LOAD(name)                                                                                   \
  library.rd_kafka_##name = reinterpret_cast<decltype(library.rd_kafka_##name)>(dlsym(handle, "rd_kafka_" #name)); \
  if (library.rd_kafka_##name == nullptr) return WithoutKafka(dlerror());
  TERRANE_KAFKA_FUNCTIONS(TERRANE_KAFKA_LOAD)
#undef TERRANE_KAFKA_LOAD
  return library;
}

}  // namespace

const KafkaLibrary& Kafka() {
  static const KafkaLibrary library = LoadKafka();
  return library;
}

}  // namespace terrane::tools
