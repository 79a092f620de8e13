// Internal: a parsed expression as a tree, and what the functions of its operators get.
//
// expression_operators.cc has the table of all operators. An ordinary operator is a Function of its evaluated operands.
// One that does not always evaluate all operands has an Evaluate function instead. One that declares variables has its
// own Parser, which makes the node.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/expression/expression.h"
#include "document/value.h"
#include "document/work_meter.h"

namespace terrane::document {

namespace expression {

using Operand = std::optional<ValueView>;  // nullopt: missing
using Result = absl::StatusOr<Operand>;

class Call;
class NodeParser;
struct Operator;
// What an operator prepares from constant operands, such as a regular expression.
struct Prepared {
  virtual ~Prepared() = default;
};

// Less waits for the end of the round or of the document.
inline constexpr size_t kBytesWorthFreeing = size_t{64} << 10;
// Frees what was computed since the mark, except for the value. Returns where that is now.
Operand FreeAllBut(const ExpressionMemory::Mark& mark, const Operand& value, Evaluation* evaluation);

}  // namespace expression

struct ExpressionNode {
  using Evaluate = expression::Result (*)(const ExpressionNode&, Evaluation*);

  Evaluate evaluate = nullptr;
  const expression::Operator* op = nullptr;               // null: no operator
  std::vector<std::unique_ptr<ExpressionNode>> operands;  // null: an optional operand that is left out
  std::vector<std::string> names;                         // of a path, or of the fields of an object
  size_t variable = 0;                                    // the number of a variable; for loops, of the first one
  std::optional<Value> constant;                          // of a constant; nullopt: missing
  std::shared_ptr<const expression::Prepared> prepared;
  bool is_closed = false;  // it reads neither the document nor the statement, and no variables but its own

  expression::Result operator()(Evaluation* evaluation) const {
    WorkMeter::Check();
    const ExpressionMemory::Mark mark = evaluation->memory().mark();
    expression::Result result = evaluate(*this, evaluation);
    if (evaluation->memory().BytesSince(mark) >= expression::kBytesWorthFreeing && result.ok())
      *result = expression::FreeAllBut(mark, *result, evaluation);
    return result;
  }
};

namespace expression {

using NodePtr = std::unique_ptr<ExpressionNode>;
using Function = Result (*)(const Call& call);
using Parser = absl::StatusOr<NodePtr> (*)(NodeParser& parser, const Operator& op, ValueView operand);

struct Operator {
  using Prepare = absl::Status (*)(ExpressionNode* node);
  static constexpr size_t kAny = std::numeric_limits<size_t>::max();

  constexpr Operator(std::string_view name, size_t least, size_t most, std::string_view names, Function function,
                     Prepare prepare = nullptr)
      : name(name), least(least), most(most), names(names), function(function), prepare(prepare) {}
  constexpr Operator(std::string_view name, size_t least, size_t most, std::string_view names,
                     ExpressionNode::Evaluate evaluate)
      : name(name), least(least), most(most), names(names), evaluate(evaluate) {}
  constexpr Operator(std::string_view name, std::string_view names, Parser parser)
      : name(name), names(names), parser(parser) {}

  std::string_view name;
  // How many operands it takes in a list. A single one needs no list. 0 and 0: it takes only named ones.
  size_t least = 0;
  size_t most = 0;
  // Named operands in the order in which the function gets them: {input: .., chars: ..}. With "?" at the end they can
  // be left out, with "!" they are no expressions but plain values. If lists are allowed too, those have the first
  // operands.
  std::string_view names;
  // One of these is set.
  Function function = nullptr;
  ExpressionNode::Evaluate evaluate = nullptr;
  Parser parser = nullptr;
  // Optional. Sets `prepared` from the constant operands.
  Prepare prepare = nullptr;
};

// The table, in alphabetical order.
std::span<const Operator> Operators();
// Null: there is none.
const Operator* FindOperator(std::string_view name);
// Its name, or else its place from 1 on.
std::string NameOfOperand(const Operator& op, size_t index);

// Missing, null or undefined.
inline bool IsNullish(const Operand& value) {
  return !value || value->type() == Type::kNull || value->type() == Type::kUndefined;
}
inline bool IsArray(const Operand& value) {
  return value && value->type() == Type::kArray;
}
inline bool IsDocument(const Operand& value) {
  return value && value->type() == Type::kDocument;
}
inline bool IsNumber(const Operand& value) {
  return value && value->IsNumber();
}
inline bool IsString(const Operand& value) {
  return value && (value->type() == Type::kString || value->type() == Type::kSymbol);
}
// Whether the container has at most this many levels, itself included.
bool HasLevels(std::string_view container, int most);
// For messages: "missing" or the type's name.
std::string_view TypeText(const Operand& value);
// Of a value that is not one of the allowed whole numbers.
Flaw FlawOfNumber(const Operand& value);

// One evaluation of an operator: its operands, and how it makes results and errors.
class Call {
 public:
  Call(const ExpressionNode& node, Evaluation* evaluation, std::span<const Operand> operands = {})
      : node_(node), evaluation_(evaluation), operands_(operands) {}

  size_t size() const { return operands_.size(); }
  const Operand& operator[](size_t i) const { return operands_[i]; }
  std::span<const Operand> operands() const { return operands_; }
  // Whether an optional operand is written in the expression. Its value can be missing all the same.
  bool Has(size_t i) const { return i < node_.operands.size() && node_.operands[i] != nullptr; }
  // For an operator that evaluates only its first operands (EvaluateFirst): the value of a later one.
  Result Late(size_t i) const { return (*node_.operands[i])(evaluation_); }
  const ExpressionNode& node() const { return node_; }
  Evaluation* evaluation() const { return evaluation_; }
  // MongoDB's order with the collation of the statement. A missing value equals undefined.
  int Compare(const Operand& a, const Operand& b) const {
    const ValueView undefined(Type::kUndefined, "");
    return evaluation_->Compare(a.value_or(undefined), b.value_or(undefined));
  }
  static Result Missing() { return Operand(); }
  static Result Null() { return Operand(ValueView()); }
  static Result Bool(bool value) {
    return Operand(ValueView(Type::kBool, value ? std::string_view("\1", 1) : std::string_view("\0", 1)));
  }
  Result Int32(int32_t value) const { return Fixed(Type::kInt32, value); }
  Result Int64(int64_t value) const { return Fixed(Type::kInt64, value); }
  // An int if the value fits.
  Result IntOrLong(int64_t value) const {
    const bool fits = value >= std::numeric_limits<int32_t>::min() && value <= std::numeric_limits<int32_t>::max();
    return fits ? Int32(static_cast<int32_t>(value)) : Int64(value);
  }
  Result Double(double value) const { return Fixed(Type::kDouble, value); }
  Result Decimal(Decimal128 value) const {
    const uint64_t halves[] = {value.low, value.high};
    return Fixed(Type::kDecimal128, halves);
  }
  Result Date(int64_t ms) const { return Fixed(Type::kDate, ms); }
  Result String(std::string_view text) const;
  // Of these strings, one after the other.
  Result Joined(std::span<const Operand> strings) const;
  Result Keep(const Value& value) const { return Operand(evaluation_->Keep(value.view())); }

  // "expression operator $add needs numbers".
  template <typename... Args>
  absl::Status Wrong(Args&&... args) const {
    return InvalidArgument(Subject(), " ", std::forward<Args>(args)...);
  }
  // The same with its flaw. If `value` refers to one of operands(), the mistake names that one.
  template <typename... Args>
  absl::Status Flawed(Flaw flaw, const Operand& value, Args&&... args) const {
    return WithMistake(Wrong(std::forward<Args>(args)...), MistakeIn(value, flaw));
  }
  // "expression operator $size needs an array, not a value of type int".
  absl::Status Needs(std::string_view what, const Operand& value) const;
  absl::Status TooLarge() const;
  // How many more bytes the results for this document may have.
  size_t room() const {
    const size_t used = evaluation_->memory().bytes();
    return used >= kMaxResultBytes ? 0 : kMaxResultBytes - used;
  }

 private:
  template <typename T>
  Result Fixed(Type type, const T& value) const {
    return Operand(ValueView(type, evaluation_->memory().Copy({reinterpret_cast<const char*>(&value), sizeof(value)})));
  }

  std::string Subject() const;
  Mistake MistakeIn(const Operand& value, Flaw flaw) const;

  const ExpressionNode& node_;
  Evaluation* const evaluation_;
  const std::span<const Operand> operands_;
};

// Calls the function with the first `count` operands.
Result EvaluateFirst(const ExpressionNode& node, Evaluation* evaluation, size_t count, Function function);

// Writes an array or an object and keeps its size and depth within the limits. Past them it takes nothing more, and
// Finish returns the error.
class ContainerWriter {
 public:
  ContainerWriter(const Call& call, Type type);
  ~ContainerWriter() { call_.evaluation()->memory().CountOutside(-counted_); }
  ContainerWriter(const ContainerWriter&) = delete;
  ContainerWriter& operator=(const ContainerWriter&) = delete;

  // An element of an array. Missing becomes null.
  void Add(const Operand& value);
  // A field of an object.
  void Add(std::string_view name, ValueView value);
  // The same for what comes from within another array or object, and so cannot have too many levels.
  void AddPart(ValueView value);
  void AddPart(std::string_view name, ValueView value);
  // Before all others: the elements of an array, copied as a whole. `more` bytes are likely to follow.
  void BeginWith(std::string_view array, size_t more);
  void AddString(std::string_view text);
  void AddString(std::string_view name, std::string_view text);

  int64_t size() const { return size_; }
  // False: a limit is reached. Long loops ask this.
  bool ok() const { return !too_large_ && !too_deep_; }
  absl::Status status() const;
  Result Finish();

 private:
  std::string_view NextIndex();
  bool Fits(size_t bytes);
  void CheckLevels(ValueView value);

  const Call call_;
  const Type type_;
  int64_t size_ = 0;
  int64_t counted_ = 0;
  bool too_large_ = false;
  bool too_deep_ = false;
  char index_[20];
  std::string bytes_;
  // Tables that go on to the result, or to parts of it. A value that grows from round to round is then never walked.
  std::shared_ptr<ContainerTables> first_tables_;
  std::vector<std::pair<size_t, std::shared_ptr<ContainerTables>>> tables_at_;
};

// Parses the parts of an expression. Knows the variables in scope, and collects what the expression reads.
class NodeParser {
 public:
  // `fold` computes constant parts once, and lets $reduce gather its pieces. Only tests leave it out.
  explicit NodeParser(bool fold, std::vector<std::string> variables = {}) : fold_(fold), scope_(std::move(variables)) {}
  bool folds() const { return fold_; }

  absl::StatusOr<NodePtr> Parse(ValueView spec);
  // Parses the operands of an operator without a parser of its own.
  absl::StatusOr<NodePtr> ParseCall(const Operator& op, ValueView operand);

  // Replaces a node whose operands are all constant by its value. It must not read anything else.
  NodePtr Fold(NodePtr node) const;

  // For the parsers of operators with named operands: fails if there is another name, or if one without "?" is missing.
  // Returns the specs in the order of `names`.
  absl::StatusOr<std::vector<std::optional<ValueView>>> Named(const Operator& op, ValueView operand);
  // The operands of a list, or the only one.
  absl::StatusOr<std::vector<ValueView>> Listed(const Operator& op, ValueView operand);

  // Opens the scope of a variable and returns its number. Scopes are closed in reverse order.
  absl::StatusOr<size_t> Declare(const Operator& op, std::string_view name);
  void Forget(size_t variables) { scope_.resize(scope_.size() - variables); }

  // A node that evaluates itself with this function.
  static NodePtr Make(ExpressionNode::Evaluate evaluate, const Operator* op = nullptr);
  static NodePtr Constant(std::optional<Value> value);
  static bool IsConstant(const ExpressionNode& node);
  // "$$name", perhaps with a path.
  static bool IsVariable(const ExpressionNode& node);

  // For $rand.
  void UseRandom() {
    uses_random_ = depends_on_statement_ = true;
    outermost_read_ = kOutside;
  }
  // What the parsed expressions read: see Expression.
  std::optional<std::vector<std::string>> fields() const;
  bool depends_on_statement() const { return depends_on_statement_; }
  bool uses_random() const { return uses_random_; }

 private:
  static constexpr int64_t kOutside = -1;
  static constexpr int64_t kNothing = std::numeric_limits<int64_t>::max();

  absl::StatusOr<NodePtr> ParseNode(ValueView spec);
  // Lets the node read the innermost variable with this name. False: there is none.
  bool ReadVariable(std::string_view name, ExpressionNode* node);
  // Lets the node read its path in the document.
  void ReadDocument(ExpressionNode* node);
  absl::StatusOr<NodePtr> ParsePath(std::string_view text);
  absl::StatusOr<NodePtr> ParseVariable(std::string_view text);
  absl::StatusOr<NodePtr> ParseObject(std::string_view bson);
  absl::StatusOr<NodePtr> ParseArray(std::string_view bson);
  absl::StatusOr<NodePtr> ParseOperator(std::string_view bson);

  const bool fold_;
  std::vector<std::string> scope_;
  std::vector<std::string> fields_;
  // The least number of a variable that the part at hand has read; kOutside for the document and the statement.
  int64_t outermost_read_ = kNothing;
  bool whole_document_ = false;
  bool uses_random_ = false;
  bool depends_on_statement_ = false;
};

}  // namespace expression
}  // namespace terrane::document
