#include "proxy/mongo/sharding/chunk_bounds.h"

#include "absl/strings/str_format.h"
#include "document/bytes.h"
#include "document/key_encoding.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {
namespace {

// Hashes are ordered without a sign, longs with one.
constexpr uint64_t kSignBit = uint64_t{1} << 63;

}  // namespace

std::string ShowBound(const document::ShardKeyPattern& pattern, std::optional<std::string_view> encoded) {
  Builder bound;
  for (size_t i = 0; i < pattern.paths().size(); ++i) {
    const std::string& path = pattern.paths()[i];
    if (!encoded || encoded->empty()) {
      bound.Append(path, encoded ? Value::MinKey() : Value::MaxKey());
    } else if (i == pattern.hashed_field() && encoded->starts_with(document::kAfterAllHashes)) {
      encoded->remove_prefix(document::kAfterAllHashes.size());
      bound.Append(path, Value::MaxKey());
    } else if (i == pattern.hashed_field()) {
      std::string hash(encoded->substr(0, document::kHashBytes));
      encoded->remove_prefix(hash.size());
      hash.resize(document::kHashBytes);
      bound.Append(path, static_cast<int64_t>(document::LoadBig<uint64_t>(hash) ^ kSignBit));
    } else {
      const absl::StatusOr<Value> value = document::DecodeKey(&*encoded);
      if (!value.ok()) encoded = "";  // the gRPC API can split at any bytes
      bound.Append(path, value.value_or(Value::MinKey()));
    }
  }
  return bound.Finish();
}

absl::StatusOr<std::string> ReadBound(const document::ShardKeyPattern& pattern, std::string_view bound) {
  std::vector<Field> fields;
  for (const Field& field : Fields(bound)) {
    if (fields.size() == pattern.paths().size() || field.name != pattern.paths()[fields.size()]) {
      return Error(Code::kBadValue, "a bound has the fields of the shard key ", pattern.ToString(), ", not '",
                   field.name, "'");
    }
    fields.push_back(field);
  }
  while (!fields.empty() && fields.back().value.type() == Type::kMinKey) fields.pop_back();
  Builder own;
  for (size_t i = 0; i < fields.size(); ++i) {
    const Field& field = fields[i];
    if (i == pattern.hashed_field() && field.value.type() == Type::kInt64) {
      own.Append(field.name,
                 Object("$hash", absl::StrFormat("%016x", static_cast<uint64_t>(field.value.AsInt64()) ^ kSignBit)));
    } else {
      own.AppendElement(field.element);
    }
  }
  return pattern.EncodeBound(own.Finish());
}

}  // namespace terrane::mongo
