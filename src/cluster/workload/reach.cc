#include "cluster/workload/reach.h"

#include <algorithm>
#include <string>

#include "document/collation.h"
#include "document/extended_json.h"
#include "document/shard_key.h"
#include "document/value.h"

namespace terrane::workload {
namespace {

bool NamesId(const v1::QueryShape::Conditions& conditions) {
  return std::ranges::contains(conditions.equal(), "_id") || std::ranges::contains(conditions.among(), "_id");
}

bool NamesUniqueValue(const v1::Collection& collection, const v1::QueryShape& shape) {
  const auto parse = [](std::string_view bson) {
    return document::Collation::FromBson(bson).value_or(document::Collation());
  };
  const document::Collation collation = shape.collation().empty()
                                            ? parse(collection.options().collation())
                                            : parse(document::DocumentFromJson(shape.collation()).value_or(""));
  return std::ranges::any_of(collection.indexes(), [&](const v1::Index& index) {
    for (const document::Field& field : document::Fields(index.key())) {
      if (!std::ranges::contains(shape.conditions().equal(), field.name)) return false;
    }
    return IsUniqueIndex(index) && parse(index.collation()) == collation;
  });
}

}  // namespace

Reach ReachInSpread(const v1::Collection& collection, const v1::QueryShape& shape, std::string_view field) {
  if (IsByField(field)) {
    const v1::QueryShape::Conditions& conditions = shape.conditions();
    const bool names_id = std::ranges::contains(conditions.equal(), "_id");
    // Shapes do not tell texts from other values, and a text under a collation can lie on any shard.
    const bool names_field =
        shape.collation().empty() && collection.options().collation().empty() &&
        (std::ranges::contains(conditions.equal(), field) || std::ranges::contains(conditions.among(), field));
    if (names_field) return names_id ? Reach::kById : Reach::kByField;
    return names_id || NamesUniqueValue(collection, shape) ? Reach::kByValue : Reach::kAllShards;
  }
  if (NamesId(shape.conditions()) ||
      (!shape.alternatives().empty() && std::ranges::all_of(shape.alternatives(), NamesId)))
    return Reach::kById;
  return NamesUniqueValue(collection, shape) ? Reach::kByValue : Reach::kAllShards;
}

bool Inserts(const v1::QueryShape& shape) {
  return shape.operation() == "insert" || shape.operation() == "Insert";
}

bool IsUniqueIndex(const v1::Index& index) {
  return index.unique() && index.state() != v1::Index::FAILED && index.variant() == v1::Index::NO_VARIANT;
}

std::vector<std::string> GlobalIndexesOfSpread(const v1::Collection& collection, std::string_view field) {
  std::vector<std::string> names;
  if (IsByField(field) || !collection.options().collation().empty()) names.emplace_back("_id_");
  for (const v1::Index& index : collection.indexes()) {
    const bool has_key = document::FindDirect(index.key(), "_id") && index.collation().empty() &&
                         (!IsByField(field) || document::FindDirect(index.key(), field));
    if (IsUniqueIndex(index) && index.name() != "_id_" && !has_key) names.push_back(index.name());
  }
  return names;
}

std::string FieldOfSpread(const v1::Collection& collection) {
  const std::string& key = collection.shard_key();
  return document::IsKeyOfSpread(key) ? std::string(document::Fields(key).begin()->name) : "";
}

}  // namespace terrane::workload
