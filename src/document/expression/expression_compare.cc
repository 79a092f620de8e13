// Operators that compare and decide.
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {

Result Cmp(const Call& call) {
  const int order = call.Compare(call[0], call[1]);
  return call.Int32(order < 0 ? -1 : order > 0 ? 1 : 0);
}
Result Eq(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) == 0);
}
Result Ne(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) != 0);
}
Result Gt(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) > 0);
}
Result Gte(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) >= 0);
}
Result Lt(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) < 0);
}
Result Lte(const Call& call) {
  return Call::Bool(call.Compare(call[0], call[1]) <= 0);
}
Result Not(const Call& call) {
  return Call::Bool(!IsTrue(call[0]));
}

Result And(const ExpressionNode& node, Evaluation* evaluation) {
  for (const NodePtr& operand : node.operands) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*operand)(evaluation));
    if (!IsTrue(value)) return Call::Bool(false);
  }
  return Call::Bool(true);
}

Result Or(const ExpressionNode& node, Evaluation* evaluation) {
  for (const NodePtr& operand : node.operands) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*operand)(evaluation));
    if (IsTrue(value)) return Call::Bool(true);
  }
  return Call::Bool(false);
}

Result IfNull(const ExpressionNode& node, Evaluation* evaluation) {
  for (size_t i = 0; i + 1 < node.operands.size(); ++i) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*node.operands[i])(evaluation));
    if (!IsNullish(value)) return value;
  }
  return (*node.operands.back())(evaluation);
}

// For $cond and $switch: condition, value, condition, value, ..., value for all other cases.
absl::StatusOr<const ExpressionNode*> ChooseBranch(const ExpressionNode& node, Evaluation* evaluation) {
  size_t i = 0;
  for (; i + 1 < node.operands.size(); i += 2) {
    TERRANE_ASSIGN_OR_RETURN(const Operand condition, (*node.operands[i])(evaluation));
    if (IsTrue(condition)) return node.operands[i + 1].get();
  }
  if (i < node.operands.size()) return node.operands[i].get();
  return Call(node, evaluation).Flawed(Flaw::kValue, {}, "has no branch for this document and no default");
}

Result Cond(const ExpressionNode& node, Evaluation* evaluation) {
  TERRANE_ASSIGN_OR_RETURN(const ExpressionNode* branch, ChooseBranch(node, evaluation));
  return (*branch)(evaluation);
}

absl::StatusOr<NodePtr> ParseSwitch(NodeParser& parser, const Operator& op, ValueView operand) {
  static constexpr Operator kBranch("$switch", "case then", nullptr);
  NodePtr node = NodeParser::Make(Cond, &op);
  TERRANE_ASSIGN_OR_RETURN(const auto specs, parser.Named(op, operand));
  if (specs[0]->type() != Type::kArray) {
    return Mistaken({Flaw::kType, "branches", "$switch"},
                    "expression operator $switch needs an array of branches, not a value of type ",
                    TypeName(specs[0]->type()));
  }
  for (const Field& element : Fields(specs[0]->AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(const auto branch, parser.Named(kBranch, element.value));
    for (const std::optional<ValueView>& spec : branch) {
      TERRANE_ASSIGN_OR_RETURN(NodePtr child, parser.Parse(*spec));
      node->operands.push_back(std::move(child));
    }
  }
  if (node->operands.empty())
    return Mistaken({Flaw::kMissing, "branches", "$switch"}, "expression operator $switch needs at least one branch");
  if (specs[1]) {
    TERRANE_ASSIGN_OR_RETURN(NodePtr child, parser.Parse(*specs[1]));
    node->operands.push_back(std::move(child));
  }
  return parser.Fold(std::move(node));
}

}  // namespace terrane::document::expression
