// Field paths and variables: "$a.b", "$$ROOT", "$$this.price".
#include <algorithm>

#include "common/error_kind.h"
#include "document/expression/expression_node.h"
#include "document/reference.h"
#include "document/search/meta.h"

namespace terrane::document::expression {
namespace {

// The value at the rest of the path, from its component i on. In an array, the rest applies to each element that is a
// document, and the result is an array of what was found.
Result Walk(const ExpressionNode& node, Evaluation* evaluation, ValueView value, size_t i) {
  for (; i < node.names.size(); ++i) {
    if (value.type() == Type::kArray) break;
    if (value.type() != Type::kDocument) return Operand();
    const Operand next = FindDirect(value.AsDocument(), node.names[i]);
    if (!next) return Operand();
    value = *next;
  }
  if (i == node.names.size()) return Operand(value);
  ContainerWriter out(Call(node, evaluation), Type::kArray);
  for (const Field& element : Fields(value.AsDocument())) {
    if (element.value.type() != Type::kDocument) continue;
    TERRANE_ASSIGN_OR_RETURN(const Operand found, Walk(node, evaluation, element.value, i));
    if (found) out.Add(found);
  }
  return out.Finish();
}

Result EvaluatePath(const ExpressionNode& node, Evaluation* evaluation) {
  if (node.names.empty()) return Operand(evaluation->root());
  return Walk(node, evaluation, ValueView(Type::kDocument, evaluation->document()), 0);
}

Result EvaluateField(const ExpressionNode& node, Evaluation* evaluation) {
  return FindDirect(evaluation->document(), node.names[0]);
}

Result EvaluateVariable(const ExpressionNode& node, Evaluation* evaluation) {
  const Operand& value = evaluation->variable(node.variable);
  if (!value || node.names.empty()) return value;
  return Walk(node, evaluation, *value, 0);
}

Result EvaluateNow(const ExpressionNode& node, Evaluation* evaluation) {
  return Call(node, evaluation).Date(evaluation->now_ms());
}

// Appends the components of a path. `text` is the whole reference, for messages.
absl::Status SplitPath(std::string_view path, std::string_view text, std::vector<std::string>* names) {
  const auto wrong = [&](std::string_view what) { return InvalidArgument("expression: the path '", text, "' ", what); };
  if (path.find('\0') != path.npos) return wrong("contains NUL");
  for (size_t start = 0; start <= path.size();) {
    const size_t dot = std::min(path.find('.', start), path.size());
    const std::string_view name = path.substr(start, dot - start);
    if (name.empty()) return wrong("has an empty component; write {$literal: ..} for a text that begins with $");
    if (IsReservedInPath(name, start)) return wrong("has a component that begins with $; $getField reads such fields");
    names->emplace_back(name);
    start = dot + 1;
  }
  return absl::OkStatus();
}

bool IsVariableName(std::string_view name) {
  const auto first = [](char c) { return (c >= 'a' && c <= 'z') || (c & 0x80) != 0; };
  const auto later = [&](char c) { return first(c) || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_'; };
  return !name.empty() && first(name[0]) && std::ranges::all_of(name, later);
}

}  // namespace

absl::StatusOr<NodePtr> NodeParser::ParsePath(std::string_view text) {
  if (text.starts_with("$$")) return ParseVariable(text);
  NodePtr node = Make(EvaluatePath);
  TERRANE_RETURN_IF_ERROR(SplitPath(text.substr(1), text, &node->names));
  // $let can give $$CURRENT another value, and "$a" means "$$CURRENT.a".
  const auto current = std::ranges::find(scope_.rbegin(), scope_.rend(), "CURRENT");
  if (current != scope_.rend()) {
    node->evaluate = EvaluateVariable;
    node->variable = static_cast<size_t>(scope_.rend() - current) - 1;
    return node;
  }
  fields_.push_back(node->names[0]);
  if (node->names.size() == 1) node->evaluate = EvaluateField;
  return node;
}

absl::StatusOr<NodePtr> NodeParser::ParseVariable(std::string_view text) {
  const size_t dot = text.find('.');
  const std::string_view name = text.substr(2, dot == text.npos ? text.npos : dot - 2);
  NodePtr node = Make(EvaluateVariable);
  if (dot != text.npos) TERRANE_RETURN_IF_ERROR(SplitPath(text.substr(dot + 1), text, &node->names));
  const auto variable = std::ranges::find(scope_.rbegin(), scope_.rend(), name);
  if (variable != scope_.rend()) {
    node->variable = static_cast<size_t>(scope_.rend() - variable) - 1;
    return node;
  }
  if (name == "ROOT" || name == "CURRENT") {
    node->evaluate = EvaluatePath;
    if (node->names.empty()) {
      whole_document_ = true;
    } else {
      fields_.push_back(node->names[0]);
    }
    return node;
  }
  if (name == "NOW") {
    depends_on_statement_ = true;
    // A date has no fields.
    return node->names.empty() ? Make(EvaluateNow) : Constant(std::nullopt);
  }
  if (name == "REMOVE") return Constant(std::nullopt);
  return InvalidArgument("expression variable $$", name,
                         IsVariableName(name) ? " is not defined" : " is not supported");
}

absl::StatusOr<size_t> NodeParser::Declare(const Operator& op, std::string_view name) {
  if (!IsVariableName(name) && name != "CURRENT") {
    return Invalid(ErrorKind::kBadSyntax, "expression operator ", op.name, ": '", name,
                   "' is no name for a variable; it needs letters, digits and _, and a small letter first");
  }
  scope_.emplace_back(name);
  return scope_.size() - 1;
}

std::optional<std::vector<std::string>> NodeParser::fields() const {
  if (whole_document_) return std::nullopt;
  std::vector<std::string> names = fields_;
  std::ranges::sort(names);
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

}  // namespace terrane::document::expression
