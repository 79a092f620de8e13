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
// value has kMaxNesting levels (limits.h), and $map, $filter and $reduce visit kMaxSteps elements. On the thread of a
// loop (work_meter.h), it ends with ErrorKind::kNeedsWorker after kStepsOnLoop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/random.h"
#include "document/collation.h"
#include "document/expression/expression_memory.h"
#include "document/expression/field_finder.h"
#include "document/limits.h"
#include "document/value.h"
#include "document/work_meter.h"

namespace terrane::document {

// MongoDB computes arrays of 100 MiB. An operator holds its operands and its result at once.
inline constexpr size_t kMaxResultBytes = 16 * kMaxDocumentBytes;
inline constexpr int64_t kMaxSteps = 100'000'000;  // some seconds, in which no deadline is checked
inline constexpr int64_t kStepsOnLoop = 100'000;

namespace expression {
class Constants;
struct Prepared;
struct Tree;
}  // namespace expression

// What the expressions of one statement see of a document, and the memory of their results.
class Evaluation {
 public:
  // $$NOW, what the numbers of $rand depend on, and how texts compare.
  explicit Evaluation(int64_t now_ms, uint64_t seed = 0, Collation collation = {})
      : now_ms_(now_ms), collation_(collation), random_(seed) {}

  // $$ROOT and $$CURRENT: a validated document, which must live until the next Begin. Ends the life of earlier results.
  void Begin(std::string_view document) {
    document_ = document;
    fields_.Clear();
    root_.reset();
    steps_ = 0;
    memory_.Clear();
  }

  // Copies a value. It lives until the next Begin.
  ValueView Keep(ValueView value) { return {value.type(), memory_.Copy(value.bytes())}; }
  ValueView Keep(Value value) { return Keep(value.view()); }

  // How many elements and fields the operators have passed, compared, hashed or written one by one.
  int64_t work() const { return work_; }

  // For the operators.
  std::string_view document() const { return document_; }
  std::optional<ValueView> FieldOfDocument(std::string_view name) { return fields_.Find(document_, name); }
  // Without the field of search/meta.h.
  ValueView root();
  int64_t now_ms() const { return now_ms_; }
  Collation collation() const { return collation_; }
  int Compare(ValueView a, ValueView b);
  // The same for values that Compare finds equal, and only for them. Valid until the next call.
  const std::string& KeyOf(ValueView value);
  // Whether another collation might have given another result.
  bool has_compared_texts() const { return has_compared_texts_; }
  Random& random() { return random_; }
  ExpressionMemory& memory() { return memory_; }
  void CountWork(int64_t elements) { work_ += elements; }
  // Counts rounds of a loop. False: there were too many for one document, or for this thread.
  bool Step(int64_t rounds = 1) {
    steps_ += rounds;
    return steps_ <= kStepsOnLoop || (steps_ <= kMaxSteps && !WorkScope::Is(WorkKind::kOnLoop));
  }
  // Lives while a loop runs, which may read the same values again and again (container_tables.h).
  class Loop {
   public:
    explicit Loop(Evaluation* evaluation) : evaluation_(evaluation) { ++evaluation_->loops_; }
    ~Loop() {
      if (--evaluation_->loops_ == 0) evaluation_->memory_.tables().clear();
    }
    Loop(const Loop&) = delete;

   private:
    Evaluation* const evaluation_;
  };
  bool is_in_loop() const { return loops_ > 0; }
  // Of the running expression; perhaps null.
  const expression::Constants* constants() const { return constants_; }
  // The regular expression that was last compiled from operands that are not constant.
  std::shared_ptr<const expression::Prepared>& last_regex() { return last_regex_; }
  // Variables of $let, $map and others. Parse gives each its number.
  std::optional<ValueView>& variable(size_t number) {
    if (number >= variables_.size()) variables_.resize(number + 1);
    return variables_[number];
  }

 private:
  friend class Expression;

  std::string_view document_;
  FieldFinder fields_;
  std::optional<std::string> root_;
  const int64_t now_ms_;
  const Collation collation_;
  bool has_compared_texts_ = false;
  int loops_ = 0;
  int64_t steps_ = 0;
  int64_t work_ = 0;
  const expression::Constants* constants_ = nullptr;
  std::shared_ptr<const expression::Prepared> last_regex_;
  std::string key_;
  Random random_;
  ExpressionMemory memory_;
  std::vector<std::optional<ValueView>> variables_;
};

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
  const std::optional<std::vector<std::string>>& fields() const;
  // Whether it reads $$NOW or uses $rand, so that its value depends on more than the document.
  bool depends_on_statement() const { return depends_on_statement_; }
  bool uses_random() const { return uses_random_; }

 private:
  std::shared_ptr<const expression::Tree> tree_;
  bool depends_on_statement_ = false;
  bool uses_random_ = false;
};

// Whether $and, $cond and $match on an expression take the value as true: not missing, null, undefined, false or 0.
bool IsTrue(std::optional<ValueView> value);

}  // namespace terrane::document
