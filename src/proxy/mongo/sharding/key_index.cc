#include "proxy/mongo/sharding/key_index.h"

#include <algorithm>

#include "proxy/mongo/catalog/index_specs.h"

namespace terrane::mongo {

v1::Index IndexOnKey(std::string_view shard_key) {
  v1::Index index;
  Builder key;
  for (const Field& field : Fields(shard_key)) {
    const bool is_hashed = field.value.type() == Type::kString;
    key.Append(field.name, is_hashed ? Value(field.value) : Value::Int32(1));
    StrAppend(index.mutable_name(), index.name().empty() ? "" : "_", field.name, is_hashed ? "_hashed" : "_1");
  }
  index.set_key(key.Finish());
  index.set_state(v1::Index::READY);
  return index;
}

std::optional<v1::Index> UnstoredKeyIndex(std::string_view shard_key, std::span<const v1::Index> others,
                                          const v1::CollectionOptions& options) {
  v1::Index index = IndexOnKey(shard_key);
  // The CLI chooses this key by default. Frameworks that drop all undeclared indexes would fail on it.
  if (index.name() == "_id_hashed") return std::nullopt;
  const auto replaces = [&index](const v1::Index& other) {
    return other.state() != v1::Index::FAILED && (other.name() == index.name() || SameKey(other.key(), index.key()));
  };
  if (options.has_time_series() || replaces(IdIndex()) || std::ranges::any_of(others, replaces)) return std::nullopt;
  return index;
}

std::string KeyPrefixNamed(std::string_view shard_key, std::string_view name) {
  Builder prefix;
  for (const Field& field : Fields(shard_key)) {
    const v1::Index index = IndexOnKey(prefix.AppendElement(field.element).Finish());
    if (index.name() == name && index.key() != IdIndex().key()) return index.key();
  }
  return "";
}

bool MakesKeyUnique(const v1::Index& index, std::string_view shard_key) {
  return index.unique() && index.state() == v1::Index::READY && !index.sparse() && index.filter().empty() &&
         SameKey(index.key(), shard_key);
}

}  // namespace terrane::mongo
