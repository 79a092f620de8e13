// Filters select the documents of a find, update, delete or count. They work as in MongoDB. Errors name what is not
// supported.
//
// Supported: {field: value} (equality), {field: {operators}} with $eq $ne $gt $gte $lt $lte $in $nin $exists $type $not
// $regex/$options $size $all $elemMatch $mod $bits*, and $and $or $nor $expr $jsonSchema. Servers also
// have $text and the geo operators.
// - Dotted paths go through documents and arrays.
// - A condition holds for an array if it holds for one of its elements or for the array as a whole. If the path ends
//   with an index ({"a.0": 5}), it must hold for that element.
// - Values are only compared with values of the same type rank: {$gt: 5} never matches a string.
// - {a: null} also matches documents without `a`, but not undefined.
// - {$gt: MinKey} and {$lt: MaxKey} match values of all types, and documents without the field.
// - Regular expressions mean the same as in PCRE. They take linear time, unless they have look-around or back
//   references; those give up after too many steps. Options: i, m, s, x.
// - {$expr: ..} holds if the expression (expression.h) is true for the document. It stands at the top level or in $and,
//   $or and $nor. If an expression cannot be computed for a document, Check returns the error, and Matches false.
//
// Immutable after Parse, cheap to copy, thread-safe, never blocks.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

class Collation;
class IndexKey;
struct FilterNode;

// A condition on one field that every matching document meets. If the field contains arrays, different elements may
// meet different conditions on the same path.
struct FieldCondition {
  enum class Op { kEqual, kGreater, kGreaterOrEqual, kLess, kLessOrEqual, kIn };
  std::string path;
  Op op;
  std::vector<Value> values;  // one value; for kIn any number, as in $in: a regular expression matches strings
};

class Filter {
 public:
  // Matches every document.
  Filter();

  // kInvalidArgument: invalid BSON, an unsupported operator ("filter operator $where is not supported"), or an operand
  // of the wrong type. The message names operator and field.
  // `now_ms` is $$NOW for $expr. Without it, expressions with $$NOW or $rand are refused.
  static absl::StatusOr<Filter> Parse(std::string_view bson, std::optional<int64_t> now_ms = std::nullopt);

  // `doc` must be a validated document. A document for which an expression cannot be computed does not match, whatever
  // the rest of the filter says.
  bool Matches(std::string_view doc) const;
  // Like Matches, but returns such an error: kInvalidArgument names the operator.
  absl::StatusOr<bool> Check(std::string_view doc) const;
  // Like Check, but fails only if a regular expression gives up. Otherwise a failed expression counts as `failure_matches`.
  // If that is false, an unknown time zone fails too, and so does every error in a filter with {$exprErrors: "fail"}.
  absl::StatusOr<bool> Selects(std::string_view doc, bool failure_matches = false) const;
  // Whether it contains $expr.
  bool has_expressions() const { return has_expressions_; }

  // The index of the array element that met the filter's condition, for the positional operator $ of updates. `doc`
  // must match. With nested arrays it is the element of the first array on the path. With several conditions on arrays,
  // the last one in the filter decides. nullopt: no condition searched an array. Those in $nor, $not, $ne, $nin and in
  // an $or of several fields do not count, and neither does an element that the path names by its index.
  std::optional<size_t> MatchedIndex(std::string_view doc) const;
  // Whether MatchedIndex can come from a condition on this top-level field or on one inside of it.
  bool MayMatchElement(std::string_view field) const;

  // For the elements that $pull removes. `conditions` can be operators such as {$gt: 5} or a regular expression. They
  // hold for an array if they hold for one of its elements. For elements that are documents it can be a filter on their
  // fields. Any other value means equality.
  static absl::StatusOr<Filter> ParseForElements(ValueView conditions, const Collation* collation = nullptr);
  bool MatchesElement(ValueView element) const;

  // The conditions that every match meets: those at the top level and in $and. Of $or only the values that all
  // alternatives name for the same field. Nothing of $nor and $not. Used to choose shards: the conditions
  // are necessary for a match, but not sufficient.
  const std::vector<FieldCondition>& conditions() const { return *conditions_; }

  // The value that `path` must equal, if the filter names exactly one. {$in: [x]} counts too. null does not count,
  // because it also matches a missing field, and neither do arrays.
  std::optional<ValueView> PinnedValue(std::string_view path) const;

  // For servers: gives $text and $near their meaning. kInvalidArgument: their index is missing.
  absl::StatusOr<Filter> BoundTo(std::span<const IndexKey* const> indexes) const;

  // For the planner.
  const FilterNode& root() const { return *root_; }

 private:
  std::shared_ptr<const FilterNode> root_;
  std::shared_ptr<const std::vector<FieldCondition>> conditions_;
  bool has_expressions_ = false;
};

}  // namespace terrane::document
