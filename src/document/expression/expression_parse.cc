// Parses expressions: operators, objects, arrays, constants. Paths and variables are in expression_path.cc.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/container/inlined_vector.h"
#include "common/base/error_kind.h"
#include "document/expression/container_tables.h"
#include "document/expression/expression_node.h"
#include "document/reference.h"
#include "document/work_meter.h"

namespace terrane::document::expression {
namespace {

// The parser keeps constant parts up to this size. Larger ones would waste memory while nothing is evaluated.
constexpr size_t kMaxFoldedBytes = size_t{1} << 20;

Result EvaluateConstant(const ExpressionNode& node, Evaluation* /*evaluation*/) {
  if (!node.constant) return Operand();
  return Operand(node.constant->view());
}

Result EvaluateCall(const ExpressionNode& node, Evaluation* evaluation) {
  return EvaluateFirst(node, evaluation, node.operands.size(), node.op->function);
}

// The same for a number of operands that most calls have.
template <size_t count>
Result EvaluateShortCall(const ExpressionNode& node, Evaluation* evaluation) {
  std::array<Operand, count> operands;
  for (size_t i = 0; i < count; ++i) {
    const ExpressionNode* operand = node.operands[i].get();
    if (operand == nullptr) continue;
    if (operand->constant) {
      operands[i] = operand->constant->view();
    } else {
      TERRANE_ASSIGN_OR_RETURN(operands[i], (*operand)(evaluation));
    }
  }
  return node.op->function(Call(node, evaluation, operands));
}

ExpressionNode::Evaluate EvaluationOfCall(size_t operands) {
  if (operands == 1) return EvaluateShortCall<1>;
  if (operands == 2) return EvaluateShortCall<2>;
  return operands == 3 ? EvaluateShortCall<3> : EvaluateCall;
}

Result EvaluateObject(const ExpressionNode& node, Evaluation* evaluation) {
  ContainerWriter out(Call(node, evaluation), Type::kDocument);
  for (size_t i = 0; i < node.operands.size(); ++i) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*node.operands[i])(evaluation));
    if (value) out.Add(node.names[i], *value);
  }
  return out.Finish();
}

Result EvaluateArray(const ExpressionNode& node, Evaluation* evaluation) {
  ContainerWriter out(Call(node, evaluation), Type::kArray);
  for (const NodePtr& operand : node.operands) {
    TERRANE_ASSIGN_OR_RETURN(const Operand value, (*operand)(evaluation));
    out.Add(value);
  }
  return out.Finish();
}

struct Name {
  std::string_view text;
  bool optional;
  bool literal;
};

std::vector<Name> SplitNames(std::string_view names) {
  std::vector<Name> out;
  while (!names.empty()) {
    const size_t end = std::min(names.find(' '), names.size());
    std::string_view name = names.substr(0, end);
    const bool optional = name.ends_with('?');
    const bool literal = name.ends_with('!');
    if (optional || literal) name.remove_suffix(1);
    out.push_back({.text = name, .optional = optional, .literal = literal});
    names.remove_prefix(std::min(end + 1, names.size()));
  }
  return out;
}

bool BeginsWithOperator(std::string_view bson) {
  const auto first = Fields(bson).begin();
  return first != std::default_sentinel && first->name.starts_with('$');
}

// A long list of values then needs no node for each.
bool HoldsOnlyPlainValues(std::string_view array) {
  size_t index = 0;
  for (const Field& element : Fields(array)) {
    if (!IsNameOfIndex(element.name, index++)) return false;
    const ValueView value = element.value;
    if (value.IsContainer() || (value.type() == Type::kString && value.AsString().starts_with('$'))) return false;
  }
  return true;
}

std::string Expected(const Operator& op) {
  const auto operands = [](size_t n) { return StrCat(n, n == 1 ? " operand" : " operands"); };
  if (op.most == Operator::kAny) return StrCat("at least ", operands(op.least));
  if (op.least == op.most) return operands(op.least);
  return StrCat(op.least, " to ", operands(op.most));
}

}  // namespace

std::string NameOfOperand(const Operator& op, size_t index) {
  const std::vector<Name> names = SplitNames(op.names);
  return index < names.size() ? std::string(names[index].text) : StrCat(index + 1);
}

Result EvaluateFirst(const ExpressionNode& node, Evaluation* evaluation, size_t count, Function function) {
  absl::InlinedVector<Operand, 4> operands(count);
  for (size_t i = 0; i < count; ++i) {
    if (node.operands[i] == nullptr) continue;
    TERRANE_ASSIGN_OR_RETURN(operands[i], (*node.operands[i])(evaluation));
  }
  return function(Call(node, evaluation, operands));
}

NodePtr NodeParser::Make(ExpressionNode::Evaluate evaluate, const Operator* op) {
  auto node = std::make_unique<ExpressionNode>();
  node->evaluate = evaluate;
  node->op = op;
  return node;
}

NodePtr NodeParser::Constant(std::optional<Value> value) {
  NodePtr node = Make(EvaluateConstant);
  node->constant = std::move(value);
  return node;
}

bool NodeParser::IsConstant(const ExpressionNode& node) {
  return node.evaluate == EvaluateConstant;
}

// An error stays where it is: perhaps the part is never evaluated. What this leaves is for expression_constants.h.
NodePtr NodeParser::Fold(NodePtr node) const {
  const bool constant = std::ranges::all_of(
      node->operands, [](const NodePtr& operand) { return operand == nullptr || IsConstant(*operand); });
  if (!fold_ || !constant) return node;
  Evaluation evaluation(0);
  const Result result = (*node)(&evaluation);
  if (!result.ok() || evaluation.has_compared_texts()) return node;
  if (!*result) return Constant(std::nullopt);
  return (*result)->bytes().size() > kMaxFoldedBytes ? std::move(node) : Constant(Value(**result));
}

absl::StatusOr<NodePtr> NodeParser::Parse(ValueView spec) {
  WorkMeter::Check();
  const int64_t before = std::exchange(outermost_read_, kNothing);
  TERRANE_ASSIGN_OR_RETURN(NodePtr node, ParseNode(spec));
  node->is_closed = outermost_read_ >= std::ssize(scope_);
  outermost_read_ = std::min(outermost_read_, before);
  return node;
}

absl::StatusOr<NodePtr> NodeParser::ParseNode(ValueView spec) {
  if (spec.type() == Type::kString && spec.AsString().starts_with('$')) return ParsePath(spec.AsString());
  if (spec.type() == Type::kArray) return ParseArray(spec.AsDocument());
  if (spec.type() != Type::kDocument) return Constant(Value(spec));
  return BeginsWithOperator(spec.AsDocument()) ? ParseOperator(spec.AsDocument()) : ParseObject(spec.AsDocument());
}

absl::StatusOr<NodePtr> NodeParser::ParseObject(std::string_view bson) {
  NodePtr node = Make(EvaluateObject);
  absl::flat_hash_set<std::string_view> names;
  for (const Field& field : Fields(bson)) {
    const auto wrong = [&](Flaw flaw, std::string_view what) {
      return Mistaken({flaw, "", "path"}, "expression: the field name '", field.name, "' ", what);
    };
    if (field.name.empty()) return wrong(Flaw::kEmptyPart, "is empty");
    if (field.name.starts_with('$') && !IsFieldOfReference(field.name))
      return wrong(Flaw::kDollar, "begins with $: an operator must be the only field of its object");
    if (field.name.find('.') != field.name.npos) return wrong(Flaw::kDot, "contains a dot: nest objects instead");
    if (!names.insert(field.name).second) return wrong(Flaw::kConflict, "is there twice");
    TERRANE_ASSIGN_OR_RETURN(NodePtr value, Parse(field.value));
    node->names.emplace_back(field.name);
    node->operands.push_back(std::move(value));
  }
  return Fold(std::move(node));
}

absl::StatusOr<NodePtr> NodeParser::ParseArray(std::string_view bson) {
  if (fold_ && HoldsOnlyPlainValues(bson)) return Constant(Value::Array(bson));
  NodePtr node = Make(EvaluateArray);
  for (const Field& element : Fields(bson)) {
    TERRANE_ASSIGN_OR_RETURN(NodePtr value, Parse(element.value));
    node->operands.push_back(std::move(value));
  }
  return Fold(std::move(node));
}

absl::StatusOr<NodePtr> NodeParser::ParseOperator(std::string_view bson) {
  const Fields fields(bson);
  auto field = fields.begin();
  if (field->name == "$function")
    return Invalid(ErrorKind::kJavaScript,
                   "expression operator $function is not supported; use operators, not JavaScript");
  const Operator* op = FindOperator(field->name);
  if (op == nullptr)
    return Invalid(ErrorKind::kUnknownExpression, "expression operator ", field->name, " is not supported");
  const ValueView operand = field->value;
  if (++field != fields.end()) {
    return Mistaken({Flaw::kConflict, "", "expression"}, "expression operator ", op->name,
                    " must be the only field of its object, but '", field->name, "' follows");
  }
  return op->parser != nullptr ? op->parser(*this, *op, operand) : ParseCall(*op, operand);
}

absl::StatusOr<NodePtr> NodeParser::ParseCall(const Operator& op, ValueView operand) {
  NodePtr node = Make(op.evaluate, &op);
  const bool named = !op.names.empty() &&
                     (op.most == 0 || (operand.type() == Type::kDocument && !BeginsWithOperator(operand.AsDocument())));
  if (named) {
    TERRANE_ASSIGN_OR_RETURN(const auto specs, Named(op, operand));
    const std::vector<Name> names = SplitNames(op.names);
    for (size_t i = 0; i < specs.size(); ++i) {
      NodePtr& child = node->operands.emplace_back();
      if (!specs[i]) continue;
      if (names[i].literal) {
        child = Constant(Value(*specs[i]));
      } else {
        TERRANE_ASSIGN_OR_RETURN(child, Parse(*specs[i]));
      }
    }
  } else {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<ValueView> specs, Listed(op, operand));
    for (const ValueView spec : specs) {
      TERRANE_ASSIGN_OR_RETURN(NodePtr child, Parse(spec));
      node->operands.push_back(std::move(child));
    }
    // The function finds named operands at their places, even if the list is shorter.
    if (!op.names.empty()) node->operands.resize(SplitNames(op.names).size());
  }
  if (op.evaluate == nullptr) node->evaluate = EvaluationOfCall(node->operands.size());
  if (op.prepare != nullptr) TERRANE_RETURN_IF_ERROR(op.prepare(node.get()));
  return Fold(std::move(node));
}

absl::StatusOr<std::vector<std::optional<ValueView>>> NodeParser::Named(const Operator& op, ValueView operand) {
  const auto wrong = [&op](Flaw flaw, std::string_view name, auto&&... what) {
    return Mistaken({flaw, std::string(name), std::string(op.name)}, "expression operator ", op.name, " ",
                    std::forward<decltype(what)>(what)...);
  };
  const std::vector<Name> names = SplitNames(op.names);
  if (operand.type() != Type::kDocument) {
    return wrong(Flaw::kForm, names[0].text, "needs an object like {", names[0].text, ": ..}, not a value of type ",
                 TypeName(operand.type()));
  }
  std::vector<std::optional<ValueView>> specs(names.size());
  for (const Field& field : Fields(operand.AsDocument())) {
    const auto name = std::ranges::find(names, field.name, &Name::text);
    if (name == names.end()) return wrong(Flaw::kUnknown, "", "has no operand '", field.name, "'");
    std::optional<ValueView>& spec = specs[static_cast<size_t>(name - names.begin())];
    if (spec) return wrong(Flaw::kUnknown, name->text, "has the operand '", field.name, "' twice");
    spec = field.value;
  }
  for (size_t i = 0; i < names.size(); ++i) {
    if (!specs[i] && !names[i].optional)
      return wrong(Flaw::kMissing, names[i].text, "needs the operand '", names[i].text, "'");
  }
  return specs;
}

absl::StatusOr<std::vector<ValueView>> NodeParser::Listed(const Operator& op, ValueView operand) {
  std::vector<ValueView> specs;
  if (operand.type() == Type::kArray) {
    for (const Field& element : Fields(operand.AsDocument())) specs.push_back(element.value);
  } else {
    specs.push_back(operand);
  }
  if (specs.size() >= op.least && specs.size() <= op.most) return specs;
  return Mistaken({Flaw::kCount, "", std::string(op.name)}, "expression operator ", op.name, " needs ", Expected(op),
                  ", not ", specs.size());
}

}  // namespace terrane::document::expression
