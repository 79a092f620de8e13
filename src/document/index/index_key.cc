#include "document/index/index_key.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/filter/filter_node.h"
#include "document/key_encoding.h"
#include "document/update/update_tree.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

constexpr size_t kMaxIndexFields = 32;

absl::Status CheckIndexPath(std::string_view path) {
  for (const absl::string_view part : absl::StrSplit(ToAbsl(path), '.')) {
    const std::string_view component(part.data(), part.size());
    if (component.empty()) return InvalidArgument("index field '", path, "' has an empty component");
    if (component[0] == '$') return InvalidArgument("index field '", path, "' has a component that begins with $");
    if (ParseIndex(component)) {
      return InvalidArgument("index field '", path, "': '", component,
                             "' would be a position in an array, which is not supported");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> IsDescending(const Field& field) {
  const int64_t direction = field.value.ToInt64().value_or(0);
  if (direction == 1 || direction == -1) return direction == -1;
  if (field.value.type() == Type::kString) {
    return InvalidArgument("index field '", field.name, "': an index of type \"", field.value.AsString(),
                           "\" is not supported; write 1 or -1");
  }
  return InvalidArgument("index field '", field.name, "' must be 1 or -1");
}

// Whether only documents that have the field, with a value like this one, can meet a comparison with it. This does not
// hold for null, for example, which also equals a missing field.
bool NeedsSuchValue(ValueView value) {
  switch (value.type()) {
    case Type::kNull:
    case Type::kUndefined:
    case Type::kArray:
    case Type::kRegex:
    case Type::kMinKey:
    case Type::kMaxKey:
      return false;
    default:
      static const Value not_a_number = Value::Double(std::nan(""));
      return !Equal(value, not_a_number);
  }
}

absl::Status CheckPartialFilter(std::string_view filter) {
  const auto refuse = [](std::string_view what) {
    return InvalidArgument("the filter of an index cannot contain ", what,
                           "; it can have values, $eq, $gt, $gte, $lt, $lte, {$exists: true} and $and");
  };
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and") {
      for (const Field& part : Fields(field.value.AsDocument()))
        TERRANE_RETURN_IF_ERROR(CheckPartialFilter(part.value.AsDocument()));
      continue;
    }
    if (field.name.starts_with("$")) return refuse(field.name);
    if (!HoldsOperators(field.value)) {
      if (!NeedsSuchValue(field.value)) return refuse(StrCat("a value of type ", TypeName(field.value.type())));
      continue;
    }
    for (const Field& op : Fields(field.value.AsDocument())) {
      if (op.name == "$eq" || op.name == "$gt" || op.name == "$gte" || op.name == "$lt" || op.name == "$lte") {
        if (!NeedsSuchValue(op.value)) return refuse(StrCat(op.name, " with type ", TypeName(op.value.type())));
      } else if (op.name != "$exists") {
        return refuse(op.name);
      } else if (op.value.type() == Type::kBool ? !op.value.AsBool() : op.value.ToInt64() == 0) {
        return refuse("{$exists: false}");
      }
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<IndexKey> IndexKey::Parse(std::string_view key, bool sparse, std::string_view filter) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(key), "index key"));
  IndexKey index;
  index.sparse_ = sparse;
  for (const Field& field : Fields(key)) {
    TERRANE_RETURN_IF_ERROR(CheckIndexPath(field.name));
    TERRANE_ASSIGN_OR_RETURN(const bool descending, IsDescending(field));
    for (const Part& part : index.parts_) {
      if (part.path == field.name) return InvalidArgument("index field '", field.name, "' is there twice");
    }
    index.parts_.push_back({std::string(field.name), descending});
  }
  if (index.parts_.empty()) return InvalidArgument("an index needs at least one field");
  if (index.parts_.size() > kMaxIndexFields) {
    return InvalidArgument("an index has at most ", kMaxIndexFields, " fields");
  }
  if (!filter.empty()) {
    TERRANE_ASSIGN_OR_RETURN(index.filter_, Filter::Parse(filter));
    TERRANE_RETURN_IF_ERROR(CheckPartialFilter(filter));
  }
  return index;
}

std::string IndexKey::DefaultName() const {
  return absl::StrJoin(parts_, "_", [](std::string* out, const Part& part) {
    out->append(part.path).append(part.descending ? "_-1" : "_1");
  });
}

std::string IndexKey::Decode(std::string_view values) const {
  Builder described;
  std::string bytes(values);
  for (const Part& part : parts_) {
    if (part.descending) {
      for (char& byte : bytes) byte = static_cast<char>(~byte);
    }
    std::string_view rest = bytes;
    const absl::StatusOr<Value> value = DecodeKey(&rest);
    if (!value.ok()) break;
    described.Append(part.path, *value);
    bytes = std::string(rest);
    if (part.descending) {
      for (char& byte : bytes) byte = static_cast<char>(~byte);
    }
  }
  return described.Finish();
}

std::string IndexKey::Describe(std::string_view values) const {
  return ToRelaxedJson(Decode(values));
}

}  // namespace terrane::document
