// $reduce. A round often only joins something to $$value, which takes as long as the whole value is. Joining is
// associative. So if no round looks at the value, the pieces of many rounds wait and are joined by one call.
#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_loops.h"

namespace terrane::document::expression {
namespace {

// The type of the operands that the node joins. nullopt: it is another kind of node.
std::optional<Type> TypeJoinedBy(const ExpressionNode& node) {
  const Function function = node.op != nullptr && node.operands.size() > 1 ? node.op->function : nullptr;
  if (function == ConcatArrays || function == SetUnion) return Type::kArray;
  if (function == Concat) return Type::kString;
  if (function == MergeObjects) return Type::kDocument;
  return std::nullopt;
}

bool IsWholeVariable(const ExpressionNode& node, size_t variable) {
  return NodeParser::IsVariable(node) && node.variable == variable && node.names.empty();
}

// Of the first operand that is the variable. nullopt: there is none, or the node does not join.
std::optional<size_t> PlaceInJoin(const ExpressionNode& node, size_t variable) {
  if (!TypeJoinedBy(node)) return std::nullopt;
  for (size_t i = 0; i < node.operands.size(); ++i) {
    if (IsWholeVariable(*node.operands[i], variable)) return i;
  }
  return std::nullopt;
}

// Whether the node does more with the variable than to give it as the result of the round, or to join it to that.
bool LooksAt(const ExpressionNode& node, size_t variable, bool gives_result) {
  if (NodeParser::IsVariable(node)) return node.variable == variable && !(gives_result && node.names.empty());
  const size_t count = node.operands.size();
  const size_t joined = gives_result ? PlaceInJoin(node, variable).value_or(count) : count;
  for (size_t i = 0; i < count; ++i) {
    if (node.operands[i] == nullptr || i == joined) continue;
    const bool is_branch = node.evaluate == Cond && (i % 2 == 1 || i + 1 == count);
    const bool is_body = node.evaluate == EvaluateLet && i + 1 == count;
    if (LooksAt(*node.operands[i], variable, gives_result && (is_branch || is_body))) return true;
  }
  return false;
}

// $$value, with the pieces that wait.
class Reduction {
 public:
  Reduction(size_t variable, Operand first, Evaluation* evaluation)
      : variable_(variable), evaluation_(evaluation), mark_(evaluation->memory().mark()), value_(first) {}

  absl::Status Compute(const ExpressionNode& round) {
    TERRANE_RETURN_IF_ERROR(JoinPieces());
    evaluation_->variable(variable_) = value_;
    TERRANE_ASSIGN_OR_RETURN(value_, round(evaluation_));
    return FreeEarlierRounds();
  }

  // For a round that does not look at the value.
  absl::Status Gather(const ExpressionNode& round) {
    const ExpressionNode* node = &round;
    while (node->evaluate == Cond || node->evaluate == EvaluateLet) {
      if (node->evaluate == Cond) {
        TERRANE_ASSIGN_OR_RETURN(node, ChooseBranch(*node, evaluation_));
      } else {
        TERRANE_RETURN_IF_ERROR(BindVariables(*node, evaluation_));
        node = node->operands.back().get();
      }
    }
    if (const std::optional<size_t> place = PlaceInJoin(*node, variable_)) {
      TERRANE_RETURN_IF_ERROR(AddPieces(*node, *place));
    } else if (!IsWholeVariable(*node, variable_)) {
      return Compute(*node);
    }
    return FreeEarlierRounds();
  }

  Result Finish() {
    TERRANE_RETURN_IF_ERROR(JoinPieces());
    return value_;
  }

 private:
  absl::Status AddPieces(const ExpressionNode& node, size_t place) {
    absl::InlinedVector<Operand, 4> operands(node.operands.size());
    for (size_t i = 0; i < operands.size(); ++i) {
      TERRANE_ASSIGN_OR_RETURN(operands[i], i == place ? Result(value_) : (*node.operands[i])(evaluation_));
    }
    const auto fits = [type = TypeJoinedBy(node)](const Operand& one) {
      return IsNullish(one) ? type == Type::kDocument : one->type() == type;  // $mergeObjects passes over null
    };
    const bool can_wait = !IsNullish(value_) && std::ranges::all_of(operands, fits);
    if (!can_wait || (join_ != nullptr && join_->op != node.op)) TERRANE_RETURN_IF_ERROR(JoinPieces());
    if (!can_wait) {  // the operator decides between null and an error
      operands[place] = value_;
      TERRANE_ASSIGN_OR_RETURN(value_, node.op->function(Call(node, evaluation_, operands)));
      return absl::OkStatus();
    }
    join_ = &node;
    for (size_t i = place; i-- > 0;) before_.push_back(operands[i]);
    for (size_t i = place + 1; i < operands.size(); ++i) after_.push_back(operands[i]);
    return absl::OkStatus();
  }

  absl::Status JoinPieces() {
    if (join_ == nullptr) return absl::OkStatus();
    std::ranges::reverse(before_);
    before_.push_back(value_);
    before_.insert(before_.end(), after_.begin(), after_.end());
    TERRANE_ASSIGN_OR_RETURN(value_, join_->op->function(Call(*join_, evaluation_, before_)));
    join_ = nullptr;
    before_.clear();
    after_.clear();
    return absl::OkStatus();
  }

  // Pieces wait until they take half as much memory as the value. So all joins together take linear time.
  absl::Status FreeEarlierRounds() {
    ExpressionMemory& memory = evaluation_->memory();
    const size_t held = memory.BytesSince(mark_) + (before_.size() + after_.size()) * sizeof(Operand);
    if (held < kBytesWorthFreeing + (join_ == nullptr ? 0 : value_->bytes().size() / 2 * 3)) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(JoinPieces());
    value_ = FreeAllBut(mark_, value_, evaluation_);
    return absl::OkStatus();
  }

  const size_t variable_;
  Evaluation* const evaluation_;
  const ExpressionMemory::Mark mark_;
  Operand value_;
  const ExpressionNode* join_ = nullptr;  // null: no piece waits
  std::vector<Operand> before_;           // the nearest to the value first
  std::vector<Operand> after_;
};

// Operands: input, first value, the part that computes the next one. Variables: $$this, $$value.
template <absl::Status (Reduction::*round)(const ExpressionNode&)>
Result EvaluateReduce(const ExpressionNode& node, Evaluation* evaluation) {
  const Call call(node, evaluation);
  TERRANE_ASSIGN_OR_RETURN(const Operand input, (*node.operands[0])(evaluation));
  if (std::optional<Result> other = UnlessLoopable(call, input)) return *std::move(other);
  TERRANE_ASSIGN_OR_RETURN(const Operand first, (*node.operands[1])(evaluation));
  const Evaluation::Loop loop(evaluation);
  Reduction reduction(node.variable + 1, first, evaluation);
  for (const Field& element : Fields(input->AsDocument())) {
    if (!evaluation->Step()) return TooManySteps(call);
    evaluation->variable(node.variable) = element.value;
    TERRANE_RETURN_IF_ERROR((reduction.*round)(*node.operands[2]));
  }
  return reduction.Finish();
}

}  // namespace

absl::StatusOr<NodePtr> ParseReduce(NodeParser& parser, const Operator& op, ValueView operand) {
  NodePtr node = NodeParser::Make(EvaluateReduce<&Reduction::Compute>, &op);
  TERRANE_ASSIGN_OR_RETURN(const auto specs, parser.Named(op, operand));
  TERRANE_RETURN_IF_ERROR(ParseWithVariables(parser, {}, *specs[0], node.get()));
  TERRANE_RETURN_IF_ERROR(ParseWithVariables(parser, {}, *specs[1], node.get()));
  TERRANE_RETURN_IF_ERROR(ParseWithVariables(parser, {"this", "value"}, *specs[2], node.get()));
  if (parser.folds() && !LooksAt(*node->operands[2], node->variable + 1, /*gives_result=*/true))
    node->evaluate = EvaluateReduce<&Reduction::Gather>;
  return parser.Fold(std::move(node));
}

}  // namespace terrane::document::expression
