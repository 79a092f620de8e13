// Internal: the wrappers of extended JSON, such as {"$oid": ".."}.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/json/json_tokens.h"
#include "document/value.h"

namespace terrane::document {

// A member of an object. `name_token` and `value` are indexes of tokens.
struct JsonMember {
  std::string_view name;
  size_t name_token;
  size_t value;
};
std::vector<JsonMember> MembersOf(const JsonTokens& json, size_t object);

// The name that makes the object a wrapper, such as "$oid". Empty if it is a document. Also recognizes the pairs of
// version 1: $binary with $type, and $regex with $options. With `in_query`, $regex and $options are operators.
std::string_view WrapperNameOf(const JsonTokens& json, size_t object, bool in_query);

// Reads the value of a wrapper with this name. Does not handle {$code, $scope}, whose scope contains values of any
// type. kInvalidArgument names the position of the error.
absl::StatusOr<Value> ReadWrapper(const JsonTokens& json, size_t object, std::string_view name);

}  // namespace terrane::document
