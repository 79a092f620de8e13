#include "cluster/workload/reach.h"

#include <algorithm>
#include <string>

#include "document/collation.h"
#include "document/extended_json.h"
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

Reach ReachInSpread(const v1::Collection& collection, const v1::QueryShape& shape) {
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

std::vector<const v1::Index*> GlobalIndexesOfSpread(const v1::Collection& collection) {
  std::vector<const v1::Index*> indexes;
  for (const v1::Index& index : collection.indexes()) {
    if (IsUniqueIndex(index) && (!document::FindDirect(index.key(), "_id") || !index.collation().empty()))
      indexes.push_back(&index);
  }
  return indexes;
}

}  // namespace terrane::workload
