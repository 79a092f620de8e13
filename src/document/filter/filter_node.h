// A parsed filter as a tree. Only this library and the planner read it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/compiled_regex.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/search/geo_library.h"
#include "document/search/text_library.h"
#include "document/value.h"

namespace terrane::document {

using ValueTest = std::function<bool(ValueView)>;

struct FilterNode {
  enum class Kind {
    // Combine `children`, which apply to the same document or, inside a condition, to the same value.
    kAnd,
    kOr,
    kNor,  // also for $not, $ne and $nin, with one child
    // Conditions on the values at `path`. Each uses the fields in its comment.
    kEqual,
    kGreater,
    kGreaterOrEqual,
    kLess,
    kLessOrEqual,
    kIn,      // values, sorted; kRegex nodes in children
    kExists,  // number: 0 or 1
    kType,    // types, any_number
    kRegex,
    kSize,             // number
    kMod,              // divisor; number: the remainder
    kElementMatches,   // {$elemMatch: {$gt: 5}}: children apply to an element itself
    kDocumentMatches,  // {$elemMatch: {a: 5}}: children apply to the fields of an element
    kBits,             // test
    kProperty,         // test, of a value in a $jsonSchema: it does not look into an array
    kSchema,           // $jsonSchema: test, of the whole document
    kRegion,           // $geoWithin and $geoIntersects: region
    kText,             // values[0]: the operand. Once it is bound: text; test, of the whole document
    kNear,             // near, region. Once it is bound: test, of the whole document
    kNothing,          // never holds: {$all: []}
    kExpression,       // $expr: expression; values[0]: its source; number: $$NOW; proven. Only in CheckDocument
  };

  Kind kind;
  std::string path;
  std::vector<Value> values;
  std::vector<std::unique_ptr<FilterNode>> children;
  std::vector<Type> types;
  bool any_number = false;
  int64_t number = 0;
  int64_t divisor = 0;
  // For kRegex. values[0] is the expression itself, because it also matches a stored expression that equals it.
  std::shared_ptr<const CompiledRegex> regex;
  ValueTest test;
  std::optional<Expression> expression;
  std::vector<FieldCondition> proven;  // what a true expression says of single fields
  Collation collation;                 // not simple: it matters for the node, and `values` are folded
  std::shared_ptr<const TextSearch> text;
  std::shared_ptr<const GeoSearch> region;
  const NearSearch* near = nullptr;  // the same object
  // For the root, see search/ranked_filter.h. With a ranking, values[0] is the whole filter, and `number` is $$NOW.
  FilterNode* ranking = nullptr;
  bool wants_meta = false;
  bool reports_errors = false;  // {$exprErrors: "fail"}, and the root of its filter

  bool is_logical() const { return kind == Kind::kAnd || kind == Kind::kOr || kind == Kind::kNor; }
};

// Whether the document matches. The filter must not contain $expr.
bool MatchesDocument(const FilterNode& node, std::string_view doc);
// The same for every filter. Fails if an expression cannot be computed.
absl::StatusOr<bool> CheckDocument(const FilterNode& node, std::string_view doc);
bool HasExpressions(const FilterNode& node);
// Whether this single value meets the conditions. Does not look into arrays, and ignores paths.
bool MatchesValue(const FilterNode& node, ValueView value);
// The same for the value of a field: looks into arrays too.
bool MatchesField(const FilterNode& node, ValueView value);

// Where $expr is allowed: on whole documents.
struct ExpressionsAllowed {
  std::optional<int64_t> now_ms;  // $$NOW; nullopt: not known
};
// Parse a filter or the operators of one field. The nodes get `path`. Null: $expr is not allowed.
absl::StatusOr<std::unique_ptr<FilterNode>> ParseFilterDocument(std::string_view bson,
                                                                const ExpressionsAllowed* expressions = nullptr);
// Parses operators: {$gt: 5, $lt: 7}.
absl::StatusOr<std::unique_ptr<FilterNode>> ParseFieldOperators(std::string_view path, std::string_view bson);
// Whether the value is a document with operators: its first name begins with $ and is not one of a DBRef.
bool HoldsOperators(ValueView value);

// $bitsAllSet and its like. An error continues a sentence about the operator.
bool IsBitOperator(std::string_view op);
absl::StatusOr<ValueTest> ParseBitTest(std::string_view op, ValueView mask);
// The operand of $jsonSchema. An error names the keywords that lead to the mistake.
absl::StatusOr<ValueTest> ParseJsonSchema(ValueView schema);

// Lets the node and its children compare texts by the collation.
void ApplyCollation(Collation collation, FilterNode* node);
inline Collation CollationOf(const Filter& filter) {
  return filter.root().collation;
}

// Adds the conditions that every match meets.
void CollectConditions(const FilterNode& node, std::vector<FieldCondition>* out);
// Whether strings that are not among the condition's values can meet it, because one of these is a regular expression.
bool ListsRegex(const FieldCondition& condition);
// Whether a component of the path may be a position in an array.
bool HasNumber(std::string_view path);
// With what all strings begin that the regular expression matches: "ab" for /^ab.*c/. May be shorter than possible.
std::string LiteralPrefix(ValueView regex);

absl::StatusOr<std::unique_ptr<FilterNode>> MakeRegexNode(std::string_view path, std::string_view pattern,
                                                          std::string_view options);
bool RegexMatches(const FilterNode& node, ValueView value);
// The options in alphabetical order. BSON requires that, but not all programs that write BSON do it.
std::string SortedRegexOptions(std::string_view options);
// Whether two regular expressions are equal, apart from the order of their options.
bool SameRegex(ValueView a, ValueView b);

}  // namespace terrane::document
