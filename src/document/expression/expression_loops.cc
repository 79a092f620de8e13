// $map, $filter and $let. What a round has computed is freed after it, except for its result.
#include "document/expression/expression_loops.h"

#include "absl/container/inlined_vector.h"
#include "common/base/error_kind.h"
#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

Result EvaluateMap(const ExpressionNode& node, Evaluation* evaluation) {
  const Call call(node, evaluation);
  TERRANE_ASSIGN_OR_RETURN(const Operand input, (*node.operands[0])(evaluation));
  if (std::optional<Result> other = UnlessLoopable(call, input)) return *std::move(other);
  const Evaluation::Loop loop(evaluation);
  ContainerWriter out(call, Type::kArray);
  for (const Field& element : Fields(input->AsDocument())) {
    if (!evaluation->Step()) return TooManySteps(call);
    const ExpressionMemory::Mark mark = evaluation->memory().mark();
    evaluation->variable(node.variable) = element.value;
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*node.operands[1])(evaluation));
    out.Add(value);
    evaluation->memory().Free(mark);
    if (!out.ok()) break;
  }
  return out.Finish();
}

// Operands: input, condition, limit.
Result EvaluateFilter(const ExpressionNode& node, Evaluation* evaluation) {
  const Call call(node, evaluation);
  TERRANE_ASSIGN_OR_RETURN(const Operand input, (*node.operands[0])(evaluation));
  if (std::optional<Result> other = UnlessLoopable(call, input)) return *std::move(other);
  int64_t limit = std::numeric_limits<int64_t>::max();
  if (node.operands[2] != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*node.operands[2])(evaluation));
    if (!IsNullish(value)) limit = value->ToInt64().value_or(0);
    if (limit < 1)
      return call.Flawed(value->ToInt64() ? Flaw::kValue : Flaw::kNotWhole, value,
                         "needs a whole number from 1 on as limit");
  }
  const Evaluation::Loop loop(evaluation);
  ContainerWriter out(call, Type::kArray);
  for (const Field& element : Fields(input->AsDocument())) {
    if (out.size() >= limit || !out.ok()) break;
    if (!evaluation->Step()) return TooManySteps(call);
    const ExpressionMemory::Mark mark = evaluation->memory().mark();
    evaluation->variable(node.variable) = element.value;
    TERRANE_ASSIGN_OR_RETURN(const Operand condition, (*node.operands[1])(evaluation));
    const bool kept = IsTrue(condition);
    evaluation->memory().Free(mark);
    if (kept) out.AddPart(element.value);
  }
  return out.Finish();
}

// The name of the loop's variable; "this" by default.
absl::StatusOr<std::string_view> NameOf(const Operator& op, const std::optional<ValueView>& spec) {
  if (!spec) return std::string_view("this");
  if (spec->type() == Type::kString) return spec->AsString();
  return Invalid(ErrorKind::kBadSyntax, "expression operator ", op.name, " needs a name as 'as', not a value of type ",
                 TypeName(spec->type()));
}

absl::Status ParseOperand(NodeParser& parser, ValueView spec, ExpressionNode* node) {
  return ParseWithVariables(parser, {}, spec, node);
}

}  // namespace

std::optional<Result> UnlessLoopable(const Call& call, const Operand& input) {
  if (IsNullish(input)) return Call::Null();
  if (!IsArray(input)) return call.Needs("an array as input", input);
  return std::nullopt;
}

absl::Status TooManySteps(const Call& call) {
  if (WorkScope::Is(WorkKind::kOnLoop)) return NeedsWorker();
  return call.Wrong("is part of an expression that visits more than ", kMaxSteps, " elements for one document");
}

absl::Status BindVariables(const ExpressionNode& let, Evaluation* evaluation) {
  absl::InlinedVector<Operand, 4> values;
  for (size_t i = 0; i + 1 < let.operands.size(); ++i) {
    TERRANE_ASSIGN_OR_RETURN(values.emplace_back(), (*let.operands[i])(evaluation));
  }
  // Only now, because the values themselves may use variables with the same numbers.
  for (size_t i = 0; i < values.size(); ++i) evaluation->variable(let.variable + i) = values[i];
  return absl::OkStatus();
}

Result EvaluateLet(const ExpressionNode& node, Evaluation* evaluation) {
  TERRANE_RETURN_IF_ERROR(BindVariables(node, evaluation));
  return (*node.operands.back())(evaluation);
}

absl::Status ParseWithVariables(NodeParser& parser, std::initializer_list<std::string_view> names, ValueView spec,
                                ExpressionNode* node) {
  for (const std::string_view name : names) {
    TERRANE_ASSIGN_OR_RETURN(const size_t number, parser.Declare(*node->op, name));
    if (name == *names.begin()) node->variable = number;
  }
  TERRANE_ASSIGN_OR_RETURN(NodePtr part, parser.Parse(spec));
  node->operands.push_back(std::move(part));
  parser.Forget(names.size());
  return absl::OkStatus();
}

absl::StatusOr<NodePtr> ParseLet(NodeParser& parser, const Operator& op, ValueView operand) {
  NodePtr node = NodeParser::Make(EvaluateLet, &op);
  TERRANE_ASSIGN_OR_RETURN(const auto specs, parser.Named(op, operand));
  if (specs[0]->type() != Type::kDocument)
    return Mistaken({Flaw::kType, "vars", "$let"}, "expression operator $let needs an object as 'vars'");
  for (const Field& field : Fields(specs[0]->AsDocument())) {
    TERRANE_RETURN_IF_ERROR(ParseOperand(parser, field.value, node.get()));
  }
  size_t count = 0;
  for (const Field& field : Fields(specs[0]->AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(const size_t number, parser.Declare(op, field.name));
    if (count++ == 0) node->variable = number;
  }
  TERRANE_RETURN_IF_ERROR(ParseOperand(parser, *specs[1], node.get()));
  parser.Forget(count);
  return parser.Fold(std::move(node));
}

absl::StatusOr<NodePtr> ParseMap(NodeParser& parser, const Operator& op, ValueView operand) {
  NodePtr node = NodeParser::Make(EvaluateMap, &op);
  TERRANE_ASSIGN_OR_RETURN(const auto specs, parser.Named(op, operand));
  TERRANE_ASSIGN_OR_RETURN(const std::string_view name, NameOf(op, specs[1]));
  TERRANE_RETURN_IF_ERROR(ParseOperand(parser, *specs[0], node.get()));
  TERRANE_RETURN_IF_ERROR(ParseWithVariables(parser, {name}, *specs[2], node.get()));
  return parser.Fold(std::move(node));
}

absl::StatusOr<NodePtr> ParseFilterOfArray(NodeParser& parser, const Operator& op, ValueView operand) {
  NodePtr node = NodeParser::Make(EvaluateFilter, &op);
  TERRANE_ASSIGN_OR_RETURN(const auto specs, parser.Named(op, operand));
  TERRANE_ASSIGN_OR_RETURN(const std::string_view name, NameOf(op, specs[1]));
  TERRANE_RETURN_IF_ERROR(ParseOperand(parser, *specs[0], node.get()));
  TERRANE_RETURN_IF_ERROR(ParseWithVariables(parser, {name}, *specs[2], node.get()));
  if (specs[3]) {
    TERRANE_RETURN_IF_ERROR(ParseOperand(parser, *specs[3], node.get()));
  } else {
    node->operands.emplace_back();
  }
  return parser.Fold(std::move(node));
}

}  // namespace terrane::document::expression
