#include "mongo/variables.h"

#include "document/limits.h"
#include "mongo/local_pipeline.h"

namespace terrane::mongo {
namespace {

// The document or array with change(field) as the value of each field.
template <typename Change>
std::string WithValues(std::string_view bson, Change change) {
  Builder changed;
  for (const Field& field : Fields(bson)) changed.Append(field.name, change(field));
  return changed.Finish();
}

}  // namespace

Task ComputeVariables(Command& command, std::string_view let) {
  if (let.empty()) co_return absl::OkStatus();
  for (const Field& field : Fields(let)) {
    const auto first = static_cast<uint8_t>(field.name.empty() ? ' ' : field.name[0]);
    if ((first >= 'a' && first <= 'z') || first >= 0x80) continue;
    co_return Error(Code::kFailedToParse, "let: the name '", field.name, "' must begin with a lower-case letter");
  }
  const std::string pipeline = ArrayBuilder().Add(Builder().AppendDocument("$replaceWith", let)).Finish();
  Documents documents(1, std::string(kEmptyDocument));
  const absl::Status status = co_await RunLocally(command, pipeline, &documents);
  if (status.ok()) command.variables = std::move(documents.front());
  co_return Annotate(status, "let");
}

Variables::Variables(std::string_view values, Arguments* arguments) : arguments_(*arguments) {
  for (const Field& field : Fields(values)) values_.emplace(field.name, field.value);
}

std::string Variables::InFilter(std::string_view filter) {
  if (values_.empty() || filter.empty()) return std::string(filter);
  return WithValues(filter, [this](const Field& field) {
    if (field.name == "$expr") return InExpression(field.value);
    if (!field.name.starts_with('$') || field.value.type() != Type::kArray) return Value(field.value);
    return Value::Array(WithValues(field.value.AsDocument(), [this](const Field& part) {
      return part.value.type() == Type::kDocument ? Value::Document(InFilter(part.value.AsDocument()))
                                                  : Value(part.value);
    }));
  });
}

std::string Variables::InProjection(std::string_view projection) {
  if (values_.empty() || projection.empty()) return std::string(projection);
  return WithValues(projection, [this](const Field& field) { return InExpression(field.value); });
}

std::string Variables::InPipeline(std::string_view stages) {
  if (values_.empty()) return std::string(stages);
  return WithValues(stages, [this](const Field& stage) { return InExpression(stage.value); });
}

Value Variables::InExpression(ValueView expression) {
  if (expression.type() == Type::kString) return InText(expression);
  if (!expression.IsContainer()) return Value(expression);
  return Value(expression.type(), WithValues(expression.AsDocument(), [this](const Field& field) {
                 if (field.name == "$literal" || field.name == "$elemMatch") return Value(field.value);
                 if (field.value.type() != Type::kDocument) return InExpression(field.value);
                 if (field.name == "$match") return Value::Document(InFilter(field.value.AsDocument()));
                 const bool defines =
                     field.name == "$let" || field.name == "$map" || field.name == "$filter" || field.name == "$reduce";
                 return defines ? InScope(field.name, field.value) : InExpression(field.value);
               }));
}

Value Variables::InScope(std::string_view op, ValueView operands) {
  Arguments fields(op, operands.AsDocument());
  if (!fields.status().ok()) return Value(operands);  // the query engine refuses them
  std::vector<std::string_view> names;
  for (const Field& variable : Fields(fields.Document("vars"))) names.push_back(variable.name);
  if (op != "$let") names.push_back(fields.Any("as") ? fields.Text("as") : "this");
  if (op == "$reduce") names.emplace_back("value");
  return Value::Document(WithValues(operands.AsDocument(), [&](const Field& operand) {
    if (operand.name != "in" && operand.name != "cond") return InExpression(operand.value);
    for (const std::string_view name : names) hidden_.insert(name);
    Value changed = InExpression(operand.value);
    for (const std::string_view name : names) hidden_.erase(hidden_.find(name));
    return changed;
  }));
}

Value Variables::InText(ValueView text) {
  if (!text.AsString().starts_with("$$")) return Value(text);
  const std::string_view path = text.AsString().substr(2);
  const std::string_view name = path.substr(0, path.find('.'));
  const auto found = values_.find(name);
  if (found == values_.end() || hidden_.contains(name)) return Value(text);
  added_bytes_ += found->second.view().bytes().size();
  if (added_bytes_ > document::kMaxDocumentBytes) {
    arguments_.Fail(Error(Code::kBsonObjectTooLarge, "let: all uses of the variables together have more than 16 MiB"));
    return Value(text);
  }
  const Builder literal = Object("$literal", found->second);
  if (name == path) return Value::Document(literal.Finish());
  return Value::Document(Object("$let", Object("vars", Object(name, literal)).Append("in", text)).Finish());
}

}  // namespace terrane::mongo
