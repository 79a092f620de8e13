// Operators on objects, and $literal.
#include "absl/container/flat_hash_map.h"
#include "document/builder.h"
#include "document/expression/container_tables.h"
#include "document/expression/expression_functions.h"
#include "document/search/meta.h"

namespace terrane::document::expression {
namespace {

// Fields in the order in which their names first appear, each with its last value.
class Merged {
 public:
  void Set(std::string_view name, ValueView value) {
    const auto [place, is_new] = places_.try_emplace(name, fields_.size());
    if (is_new) {
      fields_.emplace_back(name, value);
    } else {
      fields_[place->second].second = value;
    }
  }

  Result Write(const Call& call) const {
    ContainerWriter out(call, Type::kDocument);
    for (const auto& [name, value] : fields_) out.AddPart(name, value);
    return out.Finish();
  }

 private:
  absl::flat_hash_map<std::string_view, size_t> places_;
  std::vector<std::pair<std::string_view, ValueView>> fields_;
};

absl::Status AddPair(const Call& call, const Operand& key, const Operand& value, Merged* out) {
  if (!IsString(key)) return call.Needs("a string as the name of a field", key);
  if (key->AsString().find('\0') != std::string_view::npos) return call.Wrong("takes no NUL in the name of a field");
  out->Set(key->AsString(), value.value_or(ValueView()));
  return absl::OkStatus();
}

// The element {k: .., v: ..} or [.., ..] of $arrayToObject.
absl::Status AddElement(const Call& call, ValueView element, bool objects, Merged* out) {
  const Type wanted = objects ? Type::kDocument : Type::kArray;
  Operand key;
  Operand value;
  size_t size = 0;
  if (element.type() == wanted) {
    for (const Field& field : Fields(element.AsDocument())) {
      if (objects ? field.name == "k" : size == 0) key = field.value;
      if (objects ? field.name == "v" : size == 1) value = field.value;
      ++size;
    }
  }
  if (size == 2 && key && value) return AddPair(call, key, value, out);
  return call.Wrong("needs elements that are all like [\"name\", value], or all like {k: \"name\", v: value}");
}

absl::StatusOr<std::string_view> FieldName(const Call& call) {
  if (!IsString(call[0])) return call.Needs("a string as field", call[0]);
  if (call[0]->AsString().find('\0') == std::string_view::npos) return call[0]->AsString();
  return call.Wrong("takes no NUL in the name of a field");
}

// `value` missing: removes the field.
Result ChangeField(const Call& call, const Operand& input, const Operand& value) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view name, FieldName(call));
  if (IsNullish(input)) return Call::Null();
  if (!IsDocument(input)) return call.Needs("an object as input", input);
  ContainerWriter out(call, Type::kDocument);
  bool done = false;
  for (const Field& field : Fields(input->AsDocument())) {
    if (field.name != name) {
      out.AddPart(field.name, field.value);
    } else if (value && !done) {
      out.Add(name, *value);
      done = true;
    }
  }
  if (value && !done) out.Add(name, *value);
  return out.Finish();
}

}  // namespace

Result MergeObjects(const Call& call) {
  std::vector<Operand> objects(call.operands().begin(), call.operands().end());
  if (objects.size() == 1 && IsArray(objects[0])) {
    const ValueView array = *objects[0];
    objects.clear();
    for (const Field& element : Fields(array.AsDocument())) objects.emplace_back(element.value);
  }
  Merged merged;
  for (const Operand& object : objects) {
    if (IsNullish(object)) continue;
    if (!IsDocument(object)) return call.Needs("objects", object);
    for (const Field& field : Fields(object->AsDocument())) merged.Set(field.name, field.value);
  }
  return merged.Write(call);
}

Result ArrayToObject(const Call& call) {
  if (IsNullish(call[0])) return Call::Null();
  if (!IsArray(call[0])) return call.Needs("an array", call[0]);
  Merged merged;
  const Fields elements(call[0]->AsDocument());
  const auto first = elements.begin();
  const bool objects = first != elements.end() && first->value.type() == Type::kDocument;
  for (const Field& element : elements) TERRANE_RETURN_IF_ERROR(AddElement(call, element.value, objects, &merged));
  return merged.Write(call);
}

Result ObjectToArray(const Call& call) {
  if (IsNullish(call[0])) return Call::Null();
  if (!IsDocument(call[0])) return call.Needs("an object", call[0]);
  ContainerWriter out(call, Type::kArray);
  for (const Field& field : Fields(call[0]->AsDocument())) {
    const ExpressionMemory::Mark mark = call.evaluation()->memory().mark();
    ContainerWriter pair(call, Type::kDocument);
    pair.AddString("k", field.name);
    pair.Add("v", field.value);
    TERRANE_ASSIGN_OR_RETURN(const Operand finished, pair.Finish());
    out.Add(finished);
    call.evaluation()->memory().Free(mark);
  }
  return out.Finish();
}

// {$getField: "a"} reads a field of $$CURRENT.
absl::StatusOr<NodePtr> ParseGetField(NodeParser& parser, const Operator& op, ValueView operand) {
  static constexpr Operator kBoth("$getField", 2, 2, "field input", GetField);
  const bool named = operand.type() == Type::kDocument && FindDirect(operand.AsDocument(), "field");
  if (named && FindDirect(operand.AsDocument(), "input")) return parser.ParseCall(kBoth, operand);
  if (named) TERRANE_RETURN_IF_ERROR(parser.Named(op, operand).status());
  ArrayBuilder both;
  both.Add(named ? *FindDirect(operand.AsDocument(), "field") : operand).Add("$$CURRENT");
  return parser.ParseCall(kBoth, Value::Array(both.Finish()));
}

Result GetField(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view name, FieldName(call));
  if (!IsDocument(call[1])) return call[1] && IsNullish(call[1]) ? Call::Null() : Call::Missing();
  return FindMember(call[1]->AsDocument(), name, call.evaluation());
}

Result SetField(const Call& call) {
  return ChangeField(call, call[1], call[2]);
}
Result UnsetField(const Call& call) {
  return ChangeField(call, call[1], std::nullopt);
}

absl::StatusOr<NodePtr> ParseLiteral(NodeParser& /*parser*/, const Operator& /*op*/, ValueView operand) {
  return NodeParser::Constant(Value(operand));
}

absl::StatusOr<NodePtr> ParseMeta(NodeParser& parser, const Operator& /*op*/, ValueView operand) {
  TERRANE_ASSIGN_OR_RETURN(const std::string path, PathOfMeta(operand));
  return parser.Parse(Value::String("$$ROOT." + path));
}

}  // namespace terrane::document::expression
