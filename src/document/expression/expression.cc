#include "document/expression/expression.h"

#include "document/bytes.h"
#include "document/expression/expression_constants.h"
#include "document/expression/expression_node.h"
#include "document/expression/plain_numbers.h"
#include "document/search/meta.h"

namespace terrane::document {

struct expression::Tree {
  NodePtr root;
  std::unique_ptr<ConstantsOfTree> constants;  // perhaps null
  std::optional<std::vector<std::string>> fields;
};

ValueView Evaluation::root() {
  if (MetaOf(document_).empty()) return {Type::kDocument, document_};
  if (root_) return {Type::kDocument, *root_};
  std::string& plain = root_.emplace(document_);
  DropMeta(&plain);
  return {Type::kDocument, plain};
}

int Evaluation::Compare(ValueView a, ValueView b) {
  ++work_;
  if (!Collation::MayHaveText(a) || !Collation::MayHaveText(b)) return CompareQuickly(a, b);
  has_compared_texts_ = true;
  return collation_.Compare(a, b);
}

const std::string& Evaluation::KeyOf(ValueView value) {
  ++work_;
  key_.clear();
  if (const std::optional<int64_t> whole = WholeValueOf(value)) {
    key_.push_back('\0');  // no encoding begins so
    AppendLittle(*whole, &key_);
  } else {
    has_compared_texts_ = has_compared_texts_ || Collation::MayHaveText(value);
    collation_.AppendKey(value, &key_);
  }
  return key_;
}

absl::StatusOr<Expression> Expression::Parse(ValueView spec, std::vector<std::string> variables) {
  expression::NodeParser parser(/*fold=*/true, std::move(variables));
  auto tree = std::make_shared<expression::Tree>();
  TERRANE_ASSIGN_OR_RETURN(tree->root, parser.Parse(spec));
  tree->constants = expression::ConstantsOfTree::Of(&tree->root);
  tree->fields = parser.fields();
  Expression expression;
  expression.tree_ = std::move(tree);
  expression.depends_on_statement_ = parser.depends_on_statement();
  expression.uses_random_ = parser.uses_random();
  return expression;
}

std::vector<std::string_view> Expression::Operators() {
  std::vector<std::string_view> names;
  for (const expression::Operator& op : expression::Operators()) names.push_back(op.name);
  return names;
}

absl::StatusOr<std::optional<ValueView>> Expression::Evaluate(Evaluation* evaluation) const {
  evaluation->constants_ = nullptr;
  if (tree_->constants != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(evaluation->constants_, tree_->constants->For(evaluation->collation()));
  }
  return (*tree_->root)(evaluation);
}

const std::optional<std::vector<std::string>>& Expression::fields() const {
  return tree_->fields;
}

bool Expression::is_constant() const {
  return expression::NodeParser::IsConstant(*tree_->root);
}

std::optional<ValueView> Expression::constant() const {
  if (!tree_->root->constant) return std::nullopt;
  return tree_->root->constant->view();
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
