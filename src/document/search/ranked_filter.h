// Filters with $text or $near. They rank their matches, and their meaning depends on an index. So a shard binds such a filter
// to its indexes; before that, it matches nothing, and Check fails. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "document/filter/filter_node.h"
#include "document/index/index_key.h"
#include "document/search/meta.h"

namespace terrane::document {

// The stage $geoNear as a filter: {$geoNear: {key: "path", near: {$near: ..}}}. Without `key`, the index names the path.
inline constexpr std::string_view kGeoNearOperator = "$geoNear";

// The node of kind kText or kNear; null: there is none.
inline const FilterNode* RankingOf(const Filter& filter) {
  return filter.root().ranking;
}
inline bool HasNear(const Filter& filter) {
  return RankingOf(filter) != nullptr && RankingOf(filter)->kind == FilterNode::Kind::kNear;
}
// Whether it has kWithMetaOperator.
inline bool WantsMeta(const Filter& filter) {
  return filter.root().wants_meta;
}

// kInvalidArgument: the filter does not give what is used.
absl::Status CheckMetaUse(MetaUse use, const Filter& filter);
// The match of a bound filter, with its score or distance.
std::string WithMeta(const Filter& filter, std::string_view document);
// Like Collation::KeyOf, for such a match.
std::string SortKeyOf(const Filter& filter, const SortOrder& order, std::string_view document);
void SetSortKey(const Filter& filter, const SortOrder& order, std::string_view document, std::string* key);
// The BSON of the order that $near implies.
std::string NearestFirst();

// For the parser of filters.
bool IsRegionOperator(std::string_view op);
bool HoldsNear(std::string_view operators);
absl::StatusOr<std::unique_ptr<FilterNode>> ParseRegionOperator(std::string_view path, std::string_view op,
                                                                ValueView operand);
absl::StatusOr<std::unique_ptr<FilterNode>> ParseNearOperators(std::string_view path, std::string_view operators);
absl::StatusOr<std::unique_ptr<FilterNode>> ParseGeoNearOperator(ValueView operand);
absl::StatusOr<std::unique_ptr<FilterNode>> ParseTextOperator(ValueView operand);
// Sets `ranking` and `wants_meta`. kInvalidArgument: an operator stands where it must not.
absl::Status FindRanking(FilterNode* root);
// kInvalidArgument: the index is missing.
absl::Status BindRanking(std::span<const IndexKey* const> indexes, FilterNode* ranking);
absl::Status UnboundRanking();

}  // namespace terrane::document
