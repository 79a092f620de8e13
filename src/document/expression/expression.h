// Aggregation expressions compute a value from a document: {$add: ["$price", 1]}. They mean what they mean in MongoDB;
// docs/reference/expressions.md lists the operators and the few differences. Errors name what is not supported.
//
//   Evaluation evaluation(now_ms);            // one for each statement and thread
//   for (std::string_view document : documents) {
//     evaluation.Begin(document);
//     TERRANE_ASSIGN_OR_RETURN(std::optional<ValueView> total, expression.Evaluate(&evaluation));
//   }
//
// An Expression is immutable after Parse, cheap to copy and thread-safe. An Evaluation belongs to one thread. Nothing
// blocks, except that the first use of a time zone by its name reads that zone's file.
//
// Limits, beyond which an evaluation ends with an error: all values that it holds at a time have kMaxResultBytes, a
// value has kMaxNesting levels (limits.h), and $map, $filter, $reduce and their like visit kMaxSteps elements.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/random.h"
#include "document/collation.h"
#include "document/expression/expression_memory.h"
#include "document/limits.h"
#include "document/value.h"

namespace terrane::document {

inline constexpr size_t kMaxResultBytes = 4 * kMaxDocumentBytes;
inline constexpr int64_t kMaxSteps = 10'000'000;

// What the expressions of one statement see of a document, and the memory of their results.
class Evaluation {
 public:
  // $$NOW, what the numbers of $rand depend on, and how texts compare.
  explicit Evaluation(int64_t now_ms, uint64_t seed = 0, Collation collation = {})
      : now_ms_(now_ms), collation_(collation), random_(seed) {}

  // $$ROOT and $$CURRENT: a validated document, which must live until the next Begin. Ends the life of earlier results.
  void Begin(std::string_view document) {
    document_ = document;
    root_.reset();
    steps_ = 0;
    memory_.Clear();
  }

  // Copies a value. It lives until the next Begin.
  ValueView Keep(ValueView value) { return {value.type(), memory_.Copy(value.bytes())}; }
  ValueView Keep(Value value) { return Keep(value.view()); }

  // For the operators.
  std::string_view document() const { return document_; }
  // Without the field of search/meta.h.
  ValueView root();
  int64_t now_ms() const { return now_ms_; }
  Collation collation() const { return collation_; }
  int Compare(ValueView a, ValueView b) {
    has_compared_texts_ = has_compared_texts_ || (Collation::MayHaveText(a) && Collation::MayHaveText(b));
    return collation_.Compare(a, b);
  }
  // Whether another collation might have given another result.
  bool has_compared_texts() const { return has_compared_texts_; }
  Random& random() { return random_; }
  ExpressionMemory& memory() { return memory_; }
  // Counts a step of a loop. False: there were too many for one document.
  bool Step() { return ++steps_ <= kMaxSteps; }
  // Variables of $let, $map and others. Parse gives each its number.
  std::optional<ValueView>& variable(size_t number) {
    if (number >= variables_.size()) variables_.resize(number + 1);
    return variables_[number];
  }

 private:
  std::string_view document_;
  std::optional<std::string> root_;
  const int64_t now_ms_;
  const Collation collation_;
  bool has_compared_texts_ = false;
  int64_t steps_ = 0;
  Random random_;
  ExpressionMemory memory_;
  std::vector<std::optional<ValueView>> variables_;
};

struct ExpressionNode;

class Expression {
 public:
  // `spec` must be part of a validated document. kInvalidArgument names operator and operand ("expression operator $foo
  // is not supported").
  // The caller sets the `variables` in the Evaluation, numbered from 0.
  static absl::StatusOr<Expression> Parse(ValueView spec, std::vector<std::string> variables = {});

  // The names of all operators, in alphabetical order.
  static std::vector<std::string_view> Operators();

  // nullopt: missing. Field paths return views of the document without a copy. The result lives until the next Begin,
  // and as long as the document and this expression. kInvalidArgument names the operator that cannot compute, and why.
  absl::StatusOr<std::optional<ValueView>> Evaluate(Evaluation* evaluation) const;

  // The value if it is the same for every document; valid as long as the expression. It can be missing ($$REMOVE).
  bool is_constant() const;
  std::optional<ValueView> constant() const;

  // The names of the top-level fields that it reads, in alphabetical order. nullopt: it needs the whole document.
  const std::optional<std::vector<std::string>>& fields() const { return *fields_; }
  // Whether it reads $$NOW or uses $rand, so that its value depends on more than the document.
  bool depends_on_statement() const { return depends_on_statement_; }

 private:
  std::shared_ptr<const ExpressionNode> root_;
  std::shared_ptr<const std::optional<std::vector<std::string>>> fields_;
  bool depends_on_statement_ = false;
};

// Whether $and, $cond and $match on an expression take the value as true: not missing, null, undefined, false or 0.
bool IsTrue(std::optional<ValueView> value);

}  // namespace terrane::document
