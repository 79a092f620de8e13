// The values that documents have in unique indexes, so that those of different shards can be compared. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/index/index_key.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::routing {

class UniqueValues {
 public:
  struct Value {
    size_t index = 0;     // its place among the indexes
    std::string encoded;  // as in an entry
    uint64_t Hash() const;
    bool operator==(const Value&) const = default;
  };

  // kInvalidArgument: an index has a key that this program cannot read.
  static absl::StatusOr<UniqueValues> Of(const google::protobuf::RepeatedPtrField<v1::Index>& indexes);
  // A document that an index cannot hold has no value in it.
  std::vector<Value> In(std::string_view document) const;

 private:
  std::vector<document::IndexKey> keys_;
};

}  // namespace terrane::routing
