// $jsonSchema: draft 4 of JSON Schema with MongoDB's changes. Each keyword becomes a test of a value.
#include "document/filter/filter_schema.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/base/error_kind.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/expression/expression_text.h"
#include "document/filter/filter_node.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {
namespace json_schema {

using Parsed = absl::StatusOr<ValueTest>;
using Tests = std::vector<ValueTest>;

struct Keyword {
  std::string_view name;
  ValueView operand;
  std::string_view schema;  // which has the keyword
};

absl::Status Needs(Type type, ValueView operand) {
  if (type == Type::kDouble ? operand.IsNumber() : operand.type() == type) return absl::OkStatus();
  return Invalid(ErrorKind::kWrongType, "must be of type ", type == Type::kDouble ? "number" : TypeName(type), ", not ",
                 TypeName(operand.type()));
}

template <typename... Args>
absl::Status Malformed(Args&&... args) {
  return Invalid(ErrorKind::kBadSyntax, std::forward<Args>(args)...);
}

// None unless the value is a container.
std::vector<Field> FieldsIn(std::optional<ValueView> value) {
  std::vector<Field> fields;
  for (const Field& field : Fields(value && value->IsContainer() ? value->AsDocument() : "")) fields.push_back(field);
  return fields;
}

ValueTest Constant(bool result) {
  return [result](ValueView) { return result; };
}

ValueTest All(Tests tests) {
  if (tests.size() == 1) return std::move(tests[0]);
  return [tests = std::move(tests)](ValueView value) {
    return std::ranges::all_of(tests, [value](const ValueTest& test) { return test(value); });
  };
}

Parsed OfNode(absl::StatusOr<std::unique_ptr<FilterNode>> parsed) {
  TERRANE_ASSIGN_OR_RETURN(const std::shared_ptr<const FilterNode> node, std::move(parsed));
  return ValueTest([node](ValueView value) { return MatchesValue(*node, value); });
}

Parsed OfOperator(std::string_view op, ValueView operand) {
  return OfNode(ParseFieldOperators("", Builder().Append(op, operand).Finish()));
}

Parsed OfPattern(std::string_view keyword, std::string_view pattern) {
  if (pattern.find('\0') != pattern.npos) return InvalidArgument("must not hold NUL");
  return OfNode(MakeRegexNode(keyword, pattern, ""));
}

// Whether an object has such a value. As in MongoDB, a name with dots is a path.
ValueTest Has(std::string_view path, ValueTest test) {
  auto node = std::make_shared<FilterNode>();
  node->kind = FilterNode::Kind::kProperty;
  node->path = path;
  node->test = std::move(test);
  return [node](ValueView object) { return MatchesDocument(*node, object.AsDocument()); };
}

ValueTest IfPresent(std::string_view path, ValueTest test) {
  return [present = Has(path, Constant(true)), test = std::move(test)](ValueView object) {
    return test(object) || !present(object);
  };
}

// Equal for values that differ only in the order of fields.
void AppendUnordered(ValueView value, std::string* key) {
  key->push_back(value.IsContainer() ? static_cast<char>(value.type()) : 'v');
  if (!value.IsContainer()) return AppendKey(value, key);
  std::vector<Field> fields = FieldsIn(value);
  if (value.type() == Type::kDocument) std::ranges::stable_sort(fields, {}, &Field::name);
  for (const Field& field : fields) {
    key->append("f").append(field.name).push_back('\0');
    AppendUnordered(field.value, key);
  }
  key->push_back('e');
}

std::string UnorderedKey(ValueView value) {
  std::string key;
  AppendUnordered(value, &key);
  return key;
}

// nullopt: two elements are equal.
std::optional<absl::flat_hash_set<std::string>> KeysOfElements(ValueView array) {
  absl::flat_hash_set<std::string> keys;
  for (const Field& element : Fields(array.AsDocument())) {
    if (!keys.insert(UnorderedKey(element.value)).second) return std::nullopt;
  }
  return keys;
}

absl::StatusOr<std::set<std::string_view>> ParseNames(ValueView array) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kArray, array));
  std::set<std::string_view> names;
  for (const Field& element : Fields(array.AsDocument())) {
    TERRANE_RETURN_IF_ERROR(Annotate(Needs(Type::kString, element.value), element.name));
    if (!names.insert(element.value.AsString()).second) return Malformed("has '", element.value.AsString(), "' twice");
  }
  if (names.empty()) return Malformed("must not be empty");
  return names;
}

Parsed ParseInner(const Field& field) {
  Parsed test = ParseJsonSchema(field.value);
  if (!test.ok()) return Annotate(test.status(), field.name);
  return test;
}

absl::StatusOr<Tests> ParseList(ValueView array) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kArray, array));
  Tests tests;
  for (const Field& element : Fields(array.AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(tests.emplace_back(), ParseInner(element));
  }
  return tests;
}

Parsed ParseFlagOrSchema(ValueView operand) {
  if (operand.type() == Type::kBool) return Constant(operand.AsBool());
  return ParseJsonSchema(operand);
}

// ---- for all values ----

Parsed Types(const Keyword& keyword) {
  constexpr std::string_view kJsonTypes[] = {"array", "boolean", "null", "number", "object", "string"};
  const bool of_json = keyword.name == "type";
  if (of_json && FindDirect(keyword.schema, "bsonType")) return Malformed("cannot stand beside bsonType");
  const Value alone = Value::Array(ArrayBuilder().Add(keyword.operand).Finish());
  TERRANE_ASSIGN_OR_RETURN(const auto names,
                           ParseNames(keyword.operand.type() == Type::kString ? alone.view() : keyword.operand));
  ArrayBuilder types;
  for (const std::string_view name : names) {
    if (name == "integer") return Malformed("knows no type 'integer'; bsonType has int and long");
    const Value type = Value::String(of_json && name == "boolean" ? "bool" : name);
    if (of_json ? std::ranges::count(kJsonTypes, name) == 0 : !OfOperator("$type", type).ok())
      return InvalidArgument("knows no type '", name, "'");
    types.Add(type);
  }
  return OfOperator("$type", Value::Array(types.Finish()));
}

Parsed Enum(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kArray, keyword.operand));
  auto keys = KeysOfElements(keyword.operand);
  if (!keys || keys->empty()) return Malformed("needs at least one value, and each only once");
  return ValueTest([allowed = *std::move(keys)](ValueView value) { return allowed.contains(UnorderedKey(value)); });
}

Parsed Combination(const Keyword& keyword) {
  TERRANE_ASSIGN_OR_RETURN(Tests parts, ParseList(keyword.operand));
  if (parts.empty()) return InvalidArgument("must not be empty");
  if (keyword.name == "allOf") return All(std::move(parts));
  return ValueTest([tests = std::move(parts), any = keyword.name == "anyOf"](ValueView value) {
    const auto holds = [value](const ValueTest& test) { return test(value); };
    return any ? std::ranges::any_of(tests, holds) : std::ranges::count_if(tests, holds) == 1;
  });
}

Parsed Negation(const Keyword& keyword) {
  TERRANE_ASSIGN_OR_RETURN(ValueTest test, ParseJsonSchema(keyword.operand));
  return ValueTest(std::not_fn(std::move(test)));
}

Parsed Note(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kString, keyword.operand));
  return Constant(true);
}

// ---- for numbers and strings ----

Parsed Bound(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kDouble, keyword.operand));
  const bool is_low = keyword.name == "minimum";
  const bool excludes = IsTrue(FindDirect(keyword.schema, is_low ? "exclusiveMinimum" : "exclusiveMaximum"));
  return OfOperator(StrCat(is_low ? "$gt" : "$lt", excludes ? "" : "e"), keyword.operand);
}

Parsed Exclusion(const Keyword& keyword) {
  const std::string_view bound = keyword.name == "exclusiveMinimum" ? "minimum" : "maximum";
  if (!FindDirect(keyword.schema, bound)) return Malformed("needs ", bound, " beside it");
  TERRANE_RETURN_IF_ERROR(Needs(Type::kBool, keyword.operand));
  return Constant(true);
}

Parsed MultipleOf(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kDouble, keyword.operand));
  const Decimal128 divisor = ToDecimal(keyword.operand);
  if (expression::IsNegative(divisor) || expression::IsZero(divisor)) return Malformed("must be positive");
  if (!expression::IsFinite(divisor)) return InvalidArgument("must be finite");
  return ValueTest([divisor](ValueView value) {
    const Decimal128 number = ToDecimal(value);
    return expression::IsFinite(number) && expression::IsZero(expression::Remainder(number, divisor));
  });
}

Parsed Pattern(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kString, keyword.operand));
  return OfPattern(keyword.name, keyword.operand.AsString());
}

// Also of arrays and objects.
Parsed Length(const Keyword& keyword) {
  const int64_t limit = keyword.operand.ToInt64().value_or(-1);
  if (limit < 0) return Malformed("must be a whole number that is not negative");
  return ValueTest([limit, is_low = keyword.name.starts_with("min")](ValueView value) {
    const size_t length = value.IsContainer() ? FieldsIn(value).size() : expression::CountCodePoints(value.AsString());
    return is_low ? std::cmp_greater_equal(length, limit) : std::cmp_less_equal(length, limit);
  });
}

// ---- for arrays ----

// `rest` is for the elements that `first` has no test for.
ValueTest OfElements(Tests first, ValueTest rest) {
  return [first = std::move(first), rest = std::move(rest)](ValueView array) {
    size_t place = 0;
    for (const Field& element : Fields(array.AsDocument())) {
      if (!(place < first.size() ? first[place++] : rest)(element.value)) return false;
    }
    return true;
  };
}

Parsed Items(const Keyword& keyword) {
  if (keyword.operand.type() == Type::kArray) {
    TERRANE_ASSIGN_OR_RETURN(Tests first, ParseList(keyword.operand));
    return OfElements(std::move(first), Constant(true));
  }
  TERRANE_ASSIGN_OR_RETURN(ValueTest each, ParseJsonSchema(keyword.operand));
  return OfElements({}, std::move(each));
}

Parsed AdditionalItems(const Keyword& keyword) {
  TERRANE_ASSIGN_OR_RETURN(ValueTest rest, ParseFlagOrSchema(keyword.operand));
  const ValueView items = FindDirect(keyword.schema, "items").value_or(ValueView());
  if (items.type() != Type::kArray) return Constant(true);
  return OfElements(Tests(FieldsIn(items).size(), Constant(true)), std::move(rest));
}

Parsed UniqueItems(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kBool, keyword.operand));
  if (!keyword.operand.AsBool()) return Constant(true);
  return ValueTest([](ValueView array) { return KeysOfElements(array).has_value(); });
}

// ---- for objects ----

Parsed Required(const Keyword& keyword) {
  TERRANE_ASSIGN_OR_RETURN(const auto names, ParseNames(keyword.operand));
  Tests tests;
  tests.reserve(names.size());
  for (const std::string_view name : names) tests.push_back(Has(name, Constant(true)));
  return All(std::move(tests));
}

Parsed Properties(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kDocument, keyword.operand));
  Tests tests;
  for (const Field& field : Fields(keyword.operand.AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(ValueTest test, ParseInner(field));
    tests.push_back(IfPresent(field.name, Has(field.name, std::move(test))));
  }
  return All(std::move(tests));
}

Parsed Dependencies(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kDocument, keyword.operand));
  Tests tests;
  for (const Field& field : Fields(keyword.operand.AsDocument())) {
    Parsed test = field.value.type() == Type::kArray ? Required({"", field.value, ""}) : ParseJsonSchema(field.value);
    if (!test.ok()) return Annotate(test.status(), field.name);
    tests.push_back(IfPresent(field.name, *std::move(test)));
  }
  return All(std::move(tests));
}

ValueTest OfFields(ValueTest chooses_name, ValueTest test) {
  return [chooses = std::move(chooses_name), test = std::move(test)](ValueView object) {
    return std::ranges::all_of(
        FieldsIn(object), [&](const Field& field) { return !chooses(Value::String(field.name)) || test(field.value); });
  };
}

Parsed PatternProperties(const Keyword& keyword) {
  TERRANE_RETURN_IF_ERROR(Needs(Type::kDocument, keyword.operand));
  Tests tests;
  for (const Field& field : Fields(keyword.operand.AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(ValueTest test, ParseInner(field));
    TERRANE_ASSIGN_OR_RETURN(ValueTest pattern, OfPattern(keyword.name, field.name));
    tests.push_back(OfFields(std::move(pattern), std::move(test)));
  }
  return All(std::move(tests));
}

Parsed AdditionalProperties(const Keyword& keyword) {
  TERRANE_ASSIGN_OR_RETURN(ValueTest test, ParseFlagOrSchema(keyword.operand));
  ArrayBuilder known;
  for (const Field& field : FieldsIn(FindDirect(keyword.schema, "properties"))) known.Add(field.name);
  for (const Field& field : FieldsIn(FindDirect(keyword.schema, "patternProperties")))
    known.Add(Value::Regex(field.name, ""));
  TERRANE_ASSIGN_OR_RETURN(ValueTest is_additional, OfOperator("$nin", Value::Array(known.Finish())));
  return OfFields(std::move(is_additional), std::move(test));
}

struct Rule {
  std::string_view name;
  std::optional<Type> type;  // values of other types pass; kDouble stands for all numbers
  Parsed (*parse)(const Keyword&);
};

constexpr Rule kRules[] = {
    {"type", std::nullopt, Types},
    {"bsonType", std::nullopt, Types},
    {"enum", std::nullopt, Enum},
    {"allOf", std::nullopt, Combination},
    {"anyOf", std::nullopt, Combination},
    {"oneOf", std::nullopt, Combination},
    {"not", std::nullopt, Negation},
    {"title", std::nullopt, Note},
    {"description", std::nullopt, Note},
    {"minimum", Type::kDouble, Bound},
    {"maximum", Type::kDouble, Bound},
    {"exclusiveMinimum", Type::kDouble, Exclusion},
    {"exclusiveMaximum", Type::kDouble, Exclusion},
    {"multipleOf", Type::kDouble, MultipleOf},
    {"minLength", Type::kString, Length},
    {"maxLength", Type::kString, Length},
    {"pattern", Type::kString, Pattern},
    {"minItems", Type::kArray, Length},
    {"maxItems", Type::kArray, Length},
    {"items", Type::kArray, Items},
    {"additionalItems", Type::kArray, AdditionalItems},
    {"uniqueItems", Type::kArray, UniqueItems},
    {"minProperties", Type::kDocument, Length},
    {"maxProperties", Type::kDocument, Length},
    {"required", Type::kDocument, Required},
    {"properties", Type::kDocument, Properties},
    {"dependencies", Type::kDocument, Dependencies},
    {"patternProperties", Type::kDocument, PatternProperties},
    {"additionalProperties", Type::kDocument, AdditionalProperties},
};

Parsed ParseKeyword(const Keyword& keyword) {
  const auto* const rule = std::ranges::find(kRules, keyword.name, &Rule::name);
  if (rule == std::end(kRules)) return Malformed("is not a known keyword");
  Parsed parsed = rule->parse(keyword);
  if (!parsed.ok() || !rule->type) return parsed;
  return ValueTest([type = *rule->type, test = *std::move(parsed)](ValueView value) {
    return (value.IsNumber() ? Type::kDouble : value.type()) != type || test(value);
  });
}

}  // namespace json_schema
}  // namespace

absl::StatusOr<ValueTest> ParseSchemaKeyword(std::string_view name, ValueView operand, std::string_view schema) {
  return json_schema::ParseKeyword({name, operand, schema});
}

absl::StatusOr<ValueTest> ParseJsonSchema(ValueView schema) {
  TERRANE_RETURN_IF_ERROR(json_schema::Needs(Type::kDocument, schema));
  json_schema::Tests tests;
  std::set<std::string_view> seen;
  for (const Field& field : Fields(schema.AsDocument())) {
    if (!seen.insert(field.name).second) return json_schema::Malformed("has ", field.name, " twice");
    absl::StatusOr<ValueTest> test = ParseSchemaKeyword(field.name, field.value, schema.AsDocument());
    if (!test.ok()) return Annotate(test.status(), field.name);
    tests.push_back(*std::move(test));
  }
  return json_schema::All(std::move(tests));
}

}  // namespace terrane::document
