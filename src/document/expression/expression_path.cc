// Field paths and variables: "$a.b", "$$ROOT", "$$this.price".
#include <algorithm>

#include "common/base/error_kind.h"
#include "document/expression/container_tables.h"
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
    const Operand next = FindMember(value.AsDocument(), node.names[i], evaluation);
    if (!next) return Operand();
    value = *next;
  }
  if (i == node.names.size()) return Operand(value);
  ContainerWriter out(Call(node, evaluation), Type::kArray);
  for (const Field& element : Fields(value.AsDocument())) {
    if (element.value.type() != Type::kDocument) continue;
    TERRANE_ASSIGN_OR_RETURN(const Operand found, Walk(node, evaluation, element.value, i));
    if (found) out.AddPart(*found);
  }
  return out.Finish();
}

Result EvaluatePath(const ExpressionNode& node, Evaluation* evaluation) {
  if (node.names.empty()) return Operand(evaluation->root());
  return Walk(node, evaluation, ValueView(Type::kDocument, evaluation->document()), 0);
}

Result EvaluateField(const ExpressionNode& node, Evaluation* evaluation) {
  return evaluation->FieldOfDocument(node.names[0]);
}

Result EvaluateVariable(const ExpressionNode& node, Evaluation* evaluation) {
  const Operand& value = evaluation->variable(node.variable);
  if (!value || node.names.empty()) return value;
  return Walk(node, evaluation, *value, 0);
}

Result EvaluateNow(const ExpressionNode& node, Evaluation* evaluation) {
  return Call(node, evaluation).Date(evaluation->now_ms());
}

// Appends the components of the path, which begins at `from` in the reference.
absl::Status SplitPath(std::string_view text, size_t from, std::vector<std::string>* names) {
  const std::string_view path = text.substr(from);
  const auto wrong = [&](std::string_view what) { return InvalidArgument("expression: the path '", text, "' ", what); };
  if (path.find('\0') != path.npos) return wrong("contains NUL");
  for (size_t start = 0; start <= path.size();) {
    const size_t dot = std::min(path.find('.', start), path.size());
    const std::string_view name = path.substr(start, dot - start);
    if (name.empty())
      return WithMistake(wrong("has an empty component; write {$literal: ..} for a text that begins with $"),
                         text == "$" ? Mistake{Flaw::kEmpty, "", "reference"} : GapInPath(text));
    if (IsReservedInPath(name, from + start - 1))
      return wrong("has a component that begins with $; $getField reads such fields");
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

bool NodeParser::IsVariable(const ExpressionNode& node) {
  return node.evaluate == EvaluateVariable;
}

bool NodeParser::ReadVariable(std::string_view name, ExpressionNode* node) {
  const auto variable = std::ranges::find(scope_.rbegin(), scope_.rend(), name);
  if (variable == scope_.rend()) return false;
  node->evaluate = EvaluateVariable;
  node->variable = static_cast<size_t>(scope_.rend() - variable) - 1;
  outermost_read_ = std::min(outermost_read_, static_cast<int64_t>(node->variable));
  return true;
}

void NodeParser::ReadDocument(ExpressionNode* node) {
  node->evaluate = node->names.size() == 1 ? EvaluateField : EvaluatePath;
  outermost_read_ = kOutside;
  // No projection can name a field like $id alone.
  if (node->names.empty() || node->names[0].starts_with('$')) {
    whole_document_ = true;
  } else {
    fields_.push_back(node->names[0]);
  }
}

absl::StatusOr<NodePtr> NodeParser::ParsePath(std::string_view text) {
  if (text.starts_with("$$")) return ParseVariable(text);
  NodePtr node = Make(nullptr);
  TERRANE_RETURN_IF_ERROR(SplitPath(text, 1, &node->names));
  // $let can give $$CURRENT another value, and "$a" means "$$CURRENT.a".
  if (!ReadVariable("CURRENT", node.get())) ReadDocument(node.get());
  return node;
}

absl::StatusOr<NodePtr> NodeParser::ParseVariable(std::string_view text) {
  const size_t dot = text.find('.');
  const std::string_view name = text.substr(2, dot == text.npos ? text.npos : dot - 2);
  NodePtr node = Make(nullptr);
  if (dot != text.npos) TERRANE_RETURN_IF_ERROR(SplitPath(text, dot + 1, &node->names));
  if (ReadVariable(name, node.get())) return node;
  if (name == "ROOT" || name == "CURRENT") {
    ReadDocument(node.get());
    return node;
  }
  if (name == "NOW") {
    depends_on_statement_ = true;
    outermost_read_ = kOutside;
    // A date has no fields.
    return node->names.empty() ? Make(EvaluateNow) : Constant(std::nullopt);
  }
  if (name == "REMOVE") return Constant(std::nullopt);
  return Mistaken({name.empty() ? Flaw::kEmpty : Flaw::kUnknown, "", "variable"}, "expression variable $$", name,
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
