// Projections choose and compute the fields of a document that a reader gets. They work as in MongoDB. Errors name what
// is not supported.
//
// {a: 1, "b.c": 1} keeps only these fields and `_id`. {a: 0} leaves fields out. The two cannot be mixed, except that
// `_id` can be left out or kept in both. In an array, the rest of a path applies to each document.
// - {a: {$slice: 2}} keeps the first elements of an array, -2 the last ones, and [5, 2] two after the fifth. Alone it
//   keeps all other fields.
// - {a: {$elemMatch: {b: 1}}} keeps the first element that matches.
// - {"a.$": 1} keeps the element that the filter has matched.
// - {total: {$add: ["$a", "$b"]}} computes a field (expression.h). Alone, $meta keeps all other fields.
//
// Immutable after Parse, cheap to copy, thread-safe, never blocks.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::document {

class Collation;
class Evaluation;
class Filter;
struct ProjectionTree;

class Projection {
 public:
  // Keeps everything.
  Projection() = default;
  // kInvalidArgument names the field.
  static absl::StatusOr<Projection> Parse(std::string_view bson, const Collation* collation = nullptr);
  // Whether the filter can match an element for "a.$". kInvalidArgument: it has no condition on `a`. Conditions in $nor,
  // $not and an $or of several fields do not count.
  absl::Status CheckFilter(const Filter& filter) const;

  bool keeps_everything() const { return tree_ == nullptr; }
  // Whether an expression reads $$NOW or uses $rand.
  bool depends_on_statement() const;
  bool uses_meta() const { return uses_meta_; }
  // `doc` must match the filter (Filter, or anything with its MatchedIndex). The fields of the document keep their order
  // and their bytes. Elements of $elemMatch and computed fields come last, in the order of the projection. Calls
  // evaluation->Begin. kInvalidArgument: an expression cannot be computed, or the filter has matched no element for
  // "a.$".
  template <typename AnyFilter>
  requires requires(const AnyFilter& filter, std::string_view doc) { filter.MatchedIndex(doc); }
  absl::StatusOr<std::string> Apply(std::string_view doc, const AnyFilter& filter, Evaluation* evaluation) const {
    return ApplyWithIndex(doc, uses_match() ? filter.MatchedIndex(doc) : std::nullopt, evaluation);
  }
  // The same with the index of the matched element, which only counts if uses_match().
  absl::StatusOr<std::string> ApplyWithIndex(std::string_view doc, std::optional<size_t> matched_index,
                                             Evaluation* evaluation) const;
  bool uses_match() const;

 private:
  std::shared_ptr<const ProjectionTree> tree_;  // null: keeps everything
  bool uses_meta_ = false;
};

}  // namespace terrane::document
