#include "document/search/ranked_filter.h"

#include <algorithm>
#include <set>

#include "common/base/error_kind.h"
#include "document/builder.h"

namespace terrane::document {

namespace {

std::unique_ptr<FilterNode> MakeSearchNode(FilterNode::Kind kind, std::string_view path) {
  return std::make_unique<FilterNode>(FilterNode{.kind = kind, .path = std::string(path)});
}

absl::Status OnlyInServers(std::string_view op) {
  return InvalidArgument("filter operator ", op, " is supported only by servers");
}

// `outer`: the weakest of the logical operators around the node.
absl::Status FindRankingIn(FilterNode* node, FilterNode::Kind outer, FilterNode* root) {
  using enum FilterNode::Kind;
  root->wants_meta = root->wants_meta || node->wants_meta;
  if (node->kind == kText || node->kind == kNear) {
    if (root->ranking != nullptr) return InvalidArgument("a filter can have only one $text or $near");
    if (node->kind == kText && outer == kNor) return InvalidArgument("filter operator $text must not be in $nor");
    if (node->kind == kNear && outer != kAnd)
      return InvalidArgument("filter operator $near must not be in $or or $nor");
    root->ranking = node;
  }
  if (!node->is_logical()) return absl::OkStatus();
  if (node->kind != kOr || node->children.size() > 1) outer = std::max(outer, node->kind);
  for (const auto& child : node->children) TERRANE_RETURN_IF_ERROR(FindRankingIn(child.get(), outer, root));
  return absl::OkStatus();
}

absl::Status BindText(std::span<const IndexKey* const> indexes, FilterNode* node) {
  const auto index = std::ranges::find(indexes, IndexKey::Kind::kText, &IndexKey::kind);
  if (index == indexes.end()) return Invalid(ErrorKind::kMissingIndex, "text index required for $text query");
  TERRANE_ASSIGN_OR_RETURN(node->text, text_library->parse(node->values[0], (*index)->text()));
  node->test = [node](ValueView document) { return node->text->Matches(document.AsDocument()); };
  return absl::OkStatus();
}

// As in MongoDB, a 2d index comes first.
absl::StatusOr<std::string> OnlyGeoPath(std::span<const IndexKey* const> indexes) {
  for (const bool is_flat : {true, false}) {
    std::set<std::string> paths;
    for (const IndexKey* index : indexes) {
      if (index->kind() == IndexKey::Kind::kGeo && index->grid().is_flat == is_flat)
        paths.insert(index->parts()[index->special_part()].path);
    }
    if (paths.size() == 1) return *paths.begin();
    if (paths.size() > 1)
      return Invalid(ErrorKind::kMissingIndex, "several fields have a geo index; $geoNear needs the option 'key'");
  }
  return Invalid(ErrorKind::kMissingIndex, "$geoNear requires a 2d or 2dsphere index, but none were found");
}

absl::Status BindNear(std::span<const IndexKey* const> indexes, FilterNode* node) {
  if (node->near == nullptr) return InvalidArgument("the options of $geoNear must not depend on documents");
  if (node->path.empty()) {
    TERRANE_ASSIGN_OR_RETURN(node->path, OnlyGeoPath(indexes));
  }
  const auto serves = [node](const IndexKey* index) {
    return index->GeoPartOf(node->path) && node->near->CanUse(index->grid());
  };
  // Parse Server searches for these words, and then creates the index.
  if (std::ranges::none_of(indexes, serves)) {
    return Invalid(ErrorKind::kNoPlan, "unable to find index for $geoNear query: field=", node->path, " needs a ",
                   node->near->CanUse(Grid()) ? "2dsphere index" : "2d index; with a 2dsphere index, write $geometry");
  }
  node->test = [node](ValueView document) {
    const auto nearest = node->near->NearestOf(document.AsDocument(), node->path);
    return nearest && node->near->allowed().Contains(nearest->distance);
  };
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckMetaUse(MetaUse use, const Filter& filter) {
  if (use.score && (RankingOf(filter) == nullptr || HasNear(filter)))
    return Invalid(ErrorKind::kMissingMeta, "$meta: textScore needs a filter with $text");
  if (use.distance && !HasNear(filter))
    return Invalid(ErrorKind::kMissingMeta, "$meta: geoNearDistance and geoNearPoint need $near or $geoNear");
  return absl::OkStatus();
}

std::string WithMeta(const Filter& filter, std::string_view document) {
  std::string result(document);
  const FilterNode* const ranking = RankingOf(filter);
  if (ranking == nullptr || !ranking->test) return result;
  Builder known;
  if (ranking->text != nullptr) {
    // Another branch of an $or may have matched.
    if (const double score = ranking->text->Score(document); score > 0) known.Append("textScore", score);
  } else if (const auto nearest = ranking->near->NearestOf(document, ranking->path)) {
    known.Append("geoNearDistance", nearest->distance).Append("geoNearPoint", nearest->location);
  }
  SetMeta(MetaOf(Builder().Append(kMetaField, known).Finish()), &result);
  return result;
}

std::string SortKeyOf(const Filter& filter, const SortOrder& order, std::string_view document) {
  std::string key;
  SetSortKey(filter, order, document, &key);
  return key;
}

void SetSortKey(const Filter& filter, const SortOrder& order, std::string_view document, std::string* key) {
  const auto reads_meta = [](const SortOrder::Part& part) { return part.path.starts_with(kMetaField); };
  if (RankingOf(filter) == nullptr || std::ranges::none_of(order.parts(), reads_meta))
    return CollationOf(filter).SetKey(order, document, key);
  CollationOf(filter).SetKey(order, WithMeta(filter, document), key);
}

std::string NearestFirst() {
  return Builder().Append(kDistancePath, 1).Finish();
}

bool IsRegionOperator(std::string_view op) {
  return op == "$geoWithin" || op == "$within" || op == "$geoIntersects";
}

bool HoldsNear(std::string_view operators) {
  for (const Field& op : Fields(operators)) {
    if (op.name == "$near" || op.name == "$nearSphere" || op.name == "$geoNear") return true;
  }
  return false;
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseRegionOperator(std::string_view path, std::string_view op,
                                                                ValueView operand) {
  if (geo_library == nullptr) return OnlyInServers(op);
  auto region = geo_library->parse_region(op, operand);
  if (!region.ok()) return Annotate(region.status(), StrCat("filter operator ", op, " of field '", path, "'"));
  auto node = MakeSearchNode(FilterNode::Kind::kRegion, path);
  node->values.push_back(Value::Document(Builder().Append(op, operand).Finish()));  // a partial index compares it
  node->region = *std::move(region);
  return node;
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseNearOperators(std::string_view path, std::string_view operators) {
  if (geo_library == nullptr) return OnlyInServers("$near");
  auto near = geo_library->parse_near(operators);
  if (!near.ok())
    return path.empty() ? near.status()
                        : Annotate(near.status(), StrCat("filter operator $near of field '", path, "'"));
  auto node = MakeSearchNode(FilterNode::Kind::kNear, path);
  node->near = near->get();
  node->region = *std::move(near);
  return node;
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseGeoNearOperator(ValueView operand) {
  if (operand.type() != Type::kDocument) return InvalidArgument("filter operator $geoNear needs a field");
  const ValueView key = FindDirect(operand.AsDocument(), "key").value_or(ValueView());
  const ValueView near = FindDirect(operand.AsDocument(), "near").value_or(ValueView());
  const std::string_view path = key.type() == Type::kString ? key.AsString() : "";
  return near.IsContainer() ? ParseNearOperators(path, near.AsDocument())
                            : MakeSearchNode(FilterNode::Kind::kNear, path);
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseTextOperator(ValueView operand) {
  if (text_library == nullptr) return OnlyInServers("$text");
  TERRANE_RETURN_IF_ERROR(Annotate(text_library->parse(operand, {}).status(), "filter operator $text"));
  auto node = MakeSearchNode(FilterNode::Kind::kText, kTermPart);
  node->values.emplace_back(operand);
  return node;
}

absl::Status FindRanking(FilterNode* root) {
  return FindRankingIn(root, FilterNode::Kind::kAnd, root);
}

absl::Status BindRanking(std::span<const IndexKey* const> indexes, FilterNode* ranking) {
  return ranking->kind == FilterNode::Kind::kText ? BindText(indexes, ranking) : BindNear(indexes, ranking);
}

absl::Status UnboundRanking() {
  return Invalid(ErrorKind::kNoPlan,
                 "$text and $near are only for the filter of a collection, or the first stage of its pipeline");
}

}  // namespace terrane::document
