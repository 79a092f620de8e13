#include "document/expression/expression.h"

#include "document/expression/expression_node.h"
#include "document/search/meta.h"

namespace terrane::document {

ValueView Evaluation::root() {
  if (MetaOf(document_).empty()) return {Type::kDocument, document_};
  if (root_) return {Type::kDocument, *root_};
  std::string& plain = root_.emplace(document_);
  DropMeta(&plain);
  return {Type::kDocument, plain};
}

absl::StatusOr<Expression> Expression::Parse(ValueView spec, std::vector<std::string> variables) {
  expression::NodeParser parser(/*fold=*/true, std::move(variables));
  TERRANE_ASSIGN_OR_RETURN(expression::NodePtr root, parser.Parse(spec));
  Expression expression;
  expression.root_ = std::move(root);
  expression.fields_ = std::make_shared<const std::optional<std::vector<std::string>>>(parser.fields());
  expression.depends_on_statement_ = parser.depends_on_statement();
  return expression;
}

std::vector<std::string_view> Expression::Operators() {
  std::vector<std::string_view> names;
  for (const expression::Operator& op : expression::Operators()) names.push_back(op.name);
  return names;
}

absl::StatusOr<std::optional<ValueView>> Expression::Evaluate(Evaluation* evaluation) const {
  return (*root_)(evaluation);
}

bool Expression::is_constant() const {
  return expression::NodeParser::IsConstant(*root_);
}

std::optional<ValueView> Expression::constant() const {
  if (!root_->constant) return std::nullopt;
  return root_->constant->view();
}

bool IsTrue(std::optional<ValueView> value) {
  if (expression::IsNullish(value)) return false;
  switch (value->type()) {
    case Type::kBool:
      return value->AsBool();
    case Type::kInt32:
    case Type::kInt64:
      return value->AsInt64() != 0;
    case Type::kDouble:
      return value->AsDouble() != 0;
    case Type::kDecimal128:
      return !Equal(*value, Value::Int32(0));
    default:
      return true;
  }
}

}  // namespace terrane::document
