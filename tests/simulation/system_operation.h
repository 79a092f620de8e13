// What the simulated clients do, as requests of the document API.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "simulation/shard/system_serve.h"
#include "terrane/v1/common.pb.h"

namespace terrane::simulation {

inline constexpr const char* kCollection = "db.c";

struct Operation {
  enum class Kind { kRead, kScan, kFind, kAppend, kInsert, kSet, kReplace, kDelete };
  std::string key;    // empty for a scan, which reads all documents, and for a find
  std::string field;  // of a find, which reads the documents that have it
  Kind kind = Kind::kRead;
  uint64_t value = 0;  // appended, or the version
  v1::RetryId retry;
  bool writes() const { return kind != Kind::kRead && kind != Kind::kScan && kind != Kind::kFind; }
  bool many() const { return kind == Kind::kScan || kind == Kind::kFind; }
};
struct OperationAnswer {
  std::optional<std::string> document;  // of a read
  int64_t changed = 0;                  // how many documents a write has changed
};

// The request for one document, with the number of its method.
std::pair<uint16_t, Message> RequestOf(const Operation& operation);
// What the response says. An error of the document is an error of the operation.
absl::StatusOr<OperationAnswer> AnswerOf(const google::protobuf::MessageLite& response);

}  // namespace terrane::simulation
