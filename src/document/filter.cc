#include "document/filter.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/filter/expression_errors.h"
#include "document/filter/filter_node.h"
#include "document/filter/sorted_values.h"
#include "document/filter/whole_part.h"
#include "document/reference.h"
#include "document/search/ranked_filter.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

using Kind = FilterNode::Kind;
using NodePtr = std::unique_ptr<FilterNode>;

NodePtr MakeNode(Kind kind, std::string_view path = "") {
  WorkMeter::Check();
  auto node = std::make_unique<FilterNode>();
  node->kind = kind;
  node->path = std::string(path);
  return node;
}

NodePtr MakeNode(Kind kind, std::string_view path, ValueView operand) {
  NodePtr node = MakeNode(kind, path);
  node->values.emplace_back(operand);
  return node;
}

NodePtr Negate(NodePtr child) {
  NodePtr node = MakeNode(Kind::kNor, child->path);
  node->children.push_back(std::move(child));
  return node;
}

template <typename... Args>
absl::Status Wrong(std::string_view path, std::string_view op, Args&&... args) {
  return InvalidArgument("filter operator ", op, " of field '", path, "' ", std::forward<Args>(args)...);
}

std::string TypeOf(ValueView value) {
  return StrCat("it is of type ", TypeName(value.type()));
}

void SortValues(FilterNode* in) {
  in->values = SortedCopiesOf(std::vector<ValueView>(in->values.begin(), in->values.end()));
}

absl::StatusOr<NodePtr> ParseIn(std::string_view path, std::string_view op, ValueView operand) {
  if (operand.type() != Type::kArray) return Wrong(path, op, "needs an array: ", TypeOf(operand));
  NodePtr node = MakeNode(Kind::kIn, path);
  std::vector<ValueView> values;
  for (const Field& field : Fields(operand.AsDocument())) {
    if (field.value.type() == Type::kRegex) {
      TERRANE_ASSIGN_OR_RETURN(NodePtr regex,
                               MakeRegexNode(path, field.value.RegexPattern(), field.value.RegexOptions()));
      node->children.push_back(std::move(regex));
    } else if (HoldsOperators(field.value)) {
      return Wrong(path, op, R"(cannot hold operators; a regular expression is written {"$regularExpression": ..})");
    } else {
      values.push_back(field.value);
    }
  }
  node->values = SortedCopiesOf(values);
  return node;
}

absl::Status AddType(std::string_view path, ValueView operand, FilterNode* node) {
  static constexpr Type kTypes[] = {
      Type::kDouble,     Type::kString, Type::kDocument, Type::kArray,     Type::kBinary,        Type::kUndefined,
      Type::kObjectId,   Type::kBool,   Type::kDate,     Type::kNull,      Type::kRegex,         Type::kDbPointer,
      Type::kCode,       Type::kSymbol, Type::kInt32,    Type::kTimestamp, Type::kCodeWithScope, Type::kInt64,
      Type::kDecimal128, Type::kMinKey, Type::kMaxKey};
  if (operand.type() == Type::kString && operand.AsString() == "number") {
    node->any_number = true;
    return absl::OkStatus();
  }
  for (Type type : kTypes) {
    int64_t code = type == Type::kMinKey ? -1 : static_cast<int64_t>(type);
    bool named = operand.type() == Type::kString && operand.AsString() == TypeName(type);
    if (named || operand.ToInt64() == code) {
      node->types.push_back(type);
      return absl::OkStatus();
    }
  }
  if (operand.type() == Type::kString) return Wrong(path, "$type", "knows no type '", operand.AsString(), "'");
  if (operand.ToInt64()) return Wrong(path, "$type", "knows no type ", *operand.ToInt64());
  return Wrong(path, "$type", "needs names or numbers of types: ", TypeOf(operand));
}

absl::StatusOr<NodePtr> ParseType(std::string_view path, ValueView operand) {
  NodePtr node = MakeNode(Kind::kType, path);
  if (operand.type() != Type::kArray) {
    TERRANE_RETURN_IF_ERROR(AddType(path, operand, node.get()));
    return node;
  }
  for (const Field& field : Fields(operand.AsDocument())) {
    TERRANE_RETURN_IF_ERROR(AddType(path, field.value, node.get()));
  }
  if (node->types.empty() && !node->any_number) return Wrong(path, "$type", "needs at least one type");
  return node;
}

absl::StatusOr<NodePtr> ParseRegex(std::string_view path, ValueView operand, std::optional<ValueView> options) {
  if (options && options->type() != Type::kString) return Wrong(path, "$options", "needs a string");
  std::string_view flags = options ? options->AsString() : "";
  std::string_view pattern;
  if (operand.type() == Type::kRegex) {
    pattern = operand.RegexPattern();
    if (!options) flags = operand.RegexOptions();
    if (options && !operand.RegexOptions().empty()) return Wrong(path, "$options", "is given twice");
  } else if (operand.type() == Type::kString) {
    pattern = operand.AsString();
  } else {
    return Wrong(path, "$regex", "needs a string or a regular expression: ", TypeOf(operand));
  }
  if (pattern.find('\0') != pattern.npos || flags.find('\0') != flags.npos) {
    return Wrong(path, "$regex", "must not hold NUL");
  }
  return MakeRegexNode(path, pattern, flags);
}

absl::StatusOr<NodePtr> ParseSize(std::string_view path, ValueView operand) {
  std::optional<int64_t> size = operand.ToInt64();
  if (!size || *size < 0) return Wrong(path, "$size", "needs a whole number that is not negative");
  NodePtr node = MakeNode(Kind::kSize, path);
  node->number = *size;
  return node;
}

absl::StatusOr<NodePtr> ParseExists(std::string_view path, ValueView operand) {
  static const Value zero = Value::Int32(0);
  bool no = operand.type() == Type::kBool
                ? !operand.AsBool()
                : operand.type() == Type::kNull || operand.type() == Type::kUndefined || Equal(operand, zero);
  NodePtr node = MakeNode(Kind::kExists, path);
  node->number = no ? 0 : 1;
  return node;
}

absl::StatusOr<NodePtr> ParseMod(std::string_view path, ValueView operand) {
  std::vector<int64_t> numbers;
  if (operand.type() == Type::kArray) {
    for (const Field& field : Fields(operand.AsDocument())) {
      std::optional<int64_t> number = WholePartOf(field.value);
      if (!number) return Wrong(path, "$mod", "needs numbers that fit into 64 bits");
      numbers.push_back(*number);
    }
  }
  if (numbers.size() != 2) return Wrong(path, "$mod", "needs an array of divisor and remainder");
  if (numbers[0] == 0) return Wrong(path, "$mod", "has the divisor 0");
  NodePtr node = MakeNode(Kind::kMod, path);
  node->divisor = numbers[0];
  node->number = numbers[1];
  return node;
}

absl::StatusOr<NodePtr> ParseBitOperator(std::string_view path, std::string_view op, ValueView operand) {
  absl::StatusOr<ValueTest> test = ParseBitTest(op, operand);
  if (!test.ok()) return WithKind(Wrong(path, op, MessageOf(test.status())), ErrorKindOf(test.status()));
  NodePtr node = MakeNode(Kind::kBits, path);
  node->test = *std::move(test);
  return node;
}

absl::StatusOr<NodePtr> ParseSchemaOperator(ValueView operand) {
  absl::StatusOr<ValueTest> test = ParseJsonSchema(operand);
  if (!test.ok()) return Annotate(test.status(), "filter operator $jsonSchema");
  NodePtr node = MakeNode(Kind::kSchema);
  node->test = *std::move(test);
  return node;
}

bool AppliesToDocuments(std::string_view op) {
  return op == "$and" || op == "$or" || op == "$nor" || op == "$jsonSchema";
}

absl::StatusOr<NodePtr> ParseElemMatch(std::string_view path, ValueView operand) {
  if (operand.type() != Type::kDocument) return Wrong(path, "$elemMatch", "needs an object: ", TypeOf(operand));
  auto first = Fields(operand.AsDocument()).begin();
  bool logical = first != std::default_sentinel && AppliesToDocuments(first->name);
  bool by_value = HoldsOperators(operand) && !logical;
  NodePtr node = MakeNode(by_value ? Kind::kElementMatches : Kind::kDocumentMatches, path);
  absl::StatusOr<NodePtr> child =
      by_value ? ParseFieldOperators(path, operand.AsDocument()) : ParseFilterDocument(operand.AsDocument());
  if (!child.ok()) return child.status();
  node->children.push_back(*std::move(child));
  return node;
}

bool IsOperatorOfField(std::string_view name) {
  constexpr std::string_view kOfFields[] = {"$not",   "$eq",   "$ne",  "$gt",       "$gte",    "$lt",
                                            "$lte",   "$in",   "$nin", "$mod",      "$exists", "$type",
                                            "$regex", "$size", "$all", "$elemMatch"};
  return IsBitOperator(name) || std::ranges::contains(kOfFields, name);
}

// As in MongoDB, an object that begins with another name is a value, also if that name has a $.
bool IsOperatorInAll(ValueView value) {
  constexpr std::string_view kOthers[] = {"$options",   "$near",   "$nearSphere",   "$geoNear",
                                          "$geoWithin", "$within", "$geoIntersects"};
  if (!HoldsOperators(value)) return false;
  const std::string_view name = Fields(value.AsDocument()).begin()->name;
  return IsOperatorOfField(name) || std::ranges::contains(kOthers, name);
}

absl::StatusOr<NodePtr> ParseAll(std::string_view path, ValueView operand) {
  if (operand.type() != Type::kArray) return Wrong(path, "$all", "needs an array: ", TypeOf(operand));
  NodePtr all = MakeNode(Kind::kAnd, path);
  for (const Field& field : Fields(operand.AsDocument())) {
    absl::StatusOr<NodePtr> child = MakeNode(Kind::kEqual, path, field.value);
    if (field.value.type() == Type::kRegex) {
      child = MakeRegexNode(path, field.value.RegexPattern(), field.value.RegexOptions());
    } else if (IsOperatorInAll(field.value)) {
      Fields operators(field.value.AsDocument());
      auto op = operators.begin();
      if (op->name != "$elemMatch" || ++operators.begin() != operators.end()) {
        return Wrong(path, "$all", "can hold values and $elemMatch only");
      }
      child = ParseElemMatch(path, op->value);
    }
    if (!child.ok()) return child.status();
    all->children.push_back(*std::move(child));
  }
  if (all->children.empty()) return MakeNode(Kind::kNothing, path);
  return all;
}

absl::StatusOr<NodePtr> ParseNot(std::string_view path, ValueView operand) {
  if (operand.type() == Type::kRegex) {
    TERRANE_ASSIGN_OR_RETURN(NodePtr regex, ParseRegex(path, operand, std::nullopt));
    return Negate(std::move(regex));
  }
  if (!HoldsOperators(operand)) return Wrong(path, "$not", "needs operators or a regular expression");
  TERRANE_ASSIGN_OR_RETURN(NodePtr child, ParseFieldOperators(path, operand.AsDocument()));
  return Negate(std::move(child));
}

absl::StatusOr<NodePtr> ParseComparison(std::string_view path, std::string_view op, Kind kind, ValueView operand) {
  if (operand.type() == Type::kRegex && kind != Kind::kEqual) {
    return Wrong(path, op, "cannot take a regular expression");
  }
  return MakeNode(kind, path, operand);
}

// Parses one operator of a field. `all` are all its operators, because $regex needs $options.
absl::StatusOr<NodePtr> ParseOperator(std::string_view path, const Field& field, std::string_view all) {
  std::string_view op = field.name;
  ValueView operand = field.value;
  if (op == "$eq") return ParseComparison(path, op, Kind::kEqual, operand);
  if (op == "$gt") return ParseComparison(path, op, Kind::kGreater, operand);
  if (op == "$gte") return ParseComparison(path, op, Kind::kGreaterOrEqual, operand);
  if (op == "$lt") return ParseComparison(path, op, Kind::kLess, operand);
  if (op == "$lte") return ParseComparison(path, op, Kind::kLessOrEqual, operand);
  if (op == "$ne") {
    if (operand.type() == Type::kRegex) return Wrong(path, op, "cannot take a regular expression");
    return Negate(MakeNode(Kind::kEqual, path, operand));
  }
  if (op == "$in") return ParseIn(path, op, operand);
  if (op == "$nin") {
    TERRANE_ASSIGN_OR_RETURN(NodePtr in, ParseIn(path, op, operand));
    return Negate(std::move(in));
  }
  if (op == "$exists") return ParseExists(path, operand);
  if (op == "$type") return ParseType(path, operand);
  if (op == "$regex") return ParseRegex(path, operand, FindDirect(all, "$options"));
  if (op == "$not") return ParseNot(path, operand);
  if (op == "$size") return ParseSize(path, operand);
  if (op == "$all") return ParseAll(path, operand);
  if (op == "$elemMatch") return ParseElemMatch(path, operand);
  if (op == "$mod") return ParseMod(path, operand);
  if (IsBitOperator(op)) return ParseBitOperator(path, op, operand);
  if (IsRegionOperator(op)) return ParseRegionOperator(path, op, operand);
  if (op == "$text")
    return InvalidArgument("field '", path, "': $text stands without a field; its index names the fields");
  if (op == "$near" || op == "$nearSphere")
    return InvalidArgument("field '", path, "': ", op, " must not be in $elemMatch, $not or $pull");
  if (!op.empty() && op[0] == '$')
    return InvalidArgument("filter operator ", op, " is not supported (field '", path, "')");
  return InvalidArgument("field '", path, "': '", op, "' is mixed with filter operators, but is not one");
}

// Turns {$or: [{a: 1}, {a: 2}]} into {a: {$in: [1, 2]}}, so that a value is looked up instead of compared with each.
void MergeEqualities(FilterNode* any) {
  std::map<std::string, NodePtr> by_path;
  std::vector<NodePtr> others;
  for (NodePtr& child : any->children) {
    while (child->kind == Kind::kAnd && child->children.size() == 1) {
      NodePtr only = std::move(child->children[0]);
      child = std::move(only);
    }
    if (child->kind != Kind::kEqual || child->values[0].type() == Type::kRegex) {
      others.push_back(std::move(child));
      continue;
    }
    NodePtr& in = by_path[child->path];
    if (!in) in = MakeNode(Kind::kIn, child->path);
    in->values.push_back(std::move(child->values[0]));
  }
  // Look-ups come first because they are the cheapest.
  any->children.clear();
  for (auto& [path, in] : by_path) {
    SortValues(in.get());
    any->children.push_back(std::move(in));
  }
  std::ranges::move(others, std::back_inserter(any->children));
}

// What an expression proves of fields if it is true: {$eq: ["$a", 5]} means that `a` equals 5. That is right for arrays
// too, which equal no single value. $gt and others prove nothing, because they also compare values of different types.
void CollectProven(ValueView spec, std::vector<FieldCondition>* out) {
  if (spec.type() != Type::kDocument) return;
  const auto op = Fields(spec.AsDocument()).begin();
  if (op == std::default_sentinel || op->value.type() != Type::kArray) return;
  std::vector<ValueView> operands;
  for (const Field& operand : Fields(op->value.AsDocument())) operands.push_back(operand.value);
  if (op->name == "$and") {
    for (const ValueView operand : operands) CollectProven(operand, out);
  }
  if (op->name != "$eq" || operands.size() != 2) return;
  const auto is_path = [](ValueView value) {
    return value.type() == Type::kString && value.AsString().starts_with('$') && !value.AsString().starts_with("$$");
  };
  if (!is_path(operands[0])) std::swap(operands[0], operands[1]);
  if (!is_path(operands[0])) return;
  const absl::StatusOr<Expression> other = Expression::Parse(operands[1]);
  if (!other.ok() || !other->is_constant() || !other->constant()) return;
  const ValueView value = *other->constant();
  // A path through an array gives an array of what it finds, but the filter compares each of these values.
  if (value.type() == Type::kArray || value.type() == Type::kRegex || value.type() == Type::kUndefined) return;
  std::vector<Value> values;
  values.emplace_back(value);
  out->push_back({.path = std::string(operands[0].AsString().substr(1)),
                  .op = FieldCondition::Op::kEqual,
                  .values = std::move(values)});
}

absl::StatusOr<NodePtr> ParseExpression(ValueView operand, const ExpressionsAllowed* allowed) {
  if (allowed == nullptr) {
    return InvalidArgument("filter operator $expr is for whole documents, not for elements of arrays");
  }
  NodePtr node = MakeNode(Kind::kExpression, "", operand);
  absl::StatusOr<Expression> expression = Expression::Parse(operand);
  if (!expression.ok()) return Annotate(expression.status(), "filter operator $expr");
  if (expression->depends_on_statement() && !allowed->now_ms) {
    return InvalidArgument("filter operator $expr does not support $$NOW and $rand here");
  }
  if (operand.IsContainer() && MetaUsedBy(operand.AsDocument()).any())
    return InvalidArgument("filter operator $expr does not support $meta; put its value into a field first");
  node->number = allowed->now_ms.value_or(0);
  node->expression = *std::move(expression);
  CollectProven(operand, &node->proven);
  return node;
}

absl::StatusOr<NodePtr> ParseSampleRate(ValueView rate, const ExpressionsAllowed* allowed) {
  if (!rate.IsNumber() || Compare(rate, Value::Int32(0)) < 0 || Compare(rate, Value::Int32(1)) > 0)
    return InvalidArgument("filter operator $sampleRate needs a number from 0 to 1");
  if (allowed == nullptr || !allowed->now_ms) return InvalidArgument("filter operator $sampleRate is not allowed here");
  const std::string expression =
      Builder().Append("$lt", ArrayBuilder().Add(Builder().Append("$rand", Builder())).Add(rate)).Finish();
  return ParseExpression(ValueView(Type::kDocument, expression), allowed);
}

absl::StatusOr<NodePtr> ParseAlways(const Field& field) {
  if (field.value.ToInt64() != 1)
    return Invalid(ErrorKind::kBadSyntax, "filter operator ", field.name, " needs the number 1");
  return field.name == "$alwaysTrue" ? MakeNode(Kind::kAnd) : Negate(MakeNode(Kind::kAnd));
}

absl::StatusOr<NodePtr> ParseLogical(const Field& field, const ExpressionsAllowed* expressions) {
  Kind kind = field.name == "$and" ? Kind::kAnd : field.name == "$or" ? Kind::kOr : Kind::kNor;
  NodePtr node = MakeNode(kind);
  if (field.value.type() != Type::kArray) return InvalidArgument("filter operator ", field.name, " needs an array");
  for (const Field& element : Fields(field.value.AsDocument())) {
    if (element.value.type() != Type::kDocument) {
      return InvalidArgument("filter operator ", field.name, " needs an array of filters: element ", element.name,
                             " is of type ", TypeName(element.value.type()));
    }
    TERRANE_ASSIGN_OR_RETURN(NodePtr child, ParseFilterDocument(element.value.AsDocument(), expressions));
    node->children.push_back(std::move(child));
  }
  if (node->children.empty()) return InvalidArgument("filter operator ", field.name, " needs at least one filter");
  if (kind == Kind::kOr) MergeEqualities(node.get());
  return node;
}

absl::StatusOr<NodePtr> ParseExprErrors(ValueView operand) {
  const std::string_view choice = operand.type() == Type::kString ? operand.AsString() : "";
  if (choice != "fail" && choice != "skip")
    return InvalidArgument(R"(filter operator $exprErrors needs "fail" or "skip")");
  NodePtr node = MakeNode(Kind::kAnd);
  node->reports_errors = choice == "fail";
  return node;
}

bool AsksForErrors(const FilterNode& node) {
  return node.reports_errors ||
         std::ranges::any_of(node.children, [](const NodePtr& child) { return AsksForErrors(*child); });
}

// So that an expression does not fail for a document about which the other conditions decide.
void PutExpressionsLast(FilterNode* node) {
  if (!node->is_logical()) return;
  for (const NodePtr& child : node->children) PutExpressionsLast(child.get());
  std::stable_partition(node->children.begin(), node->children.end(),
                        [](const NodePtr& child) { return !HasExpressions(*child); });
}

// An operator in the place of a field.
absl::StatusOr<NodePtr> ParseOuterOperator(const Field& field, const ExpressionsAllowed* expressions) {
  if (expressions != nullptr && field.name == "$text") return ParseTextOperator(field.value);
  if (expressions != nullptr && field.name == kGeoNearOperator) return ParseGeoNearOperator(field.value);
  if (field.name == kWithMetaOperator)
    return std::make_unique<FilterNode>(FilterNode{.kind = Kind::kAnd, .wants_meta = true});
  if (expressions != nullptr && field.name == kExprErrorsOperator) return ParseExprErrors(field.value);
  if (field.name == "$comment") return MakeNode(Kind::kAnd);
  if (field.name == "$and" || field.name == "$or" || field.name == "$nor") return ParseLogical(field, expressions);
  if (field.name == "$expr") return ParseExpression(field.value, expressions);
  if (field.name == "$sampleRate") return ParseSampleRate(field.value, expressions);
  if (field.name == "$alwaysTrue" || field.name == "$alwaysFalse") return ParseAlways(field);
  if (field.name == "$jsonSchema") return ParseSchemaOperator(field.value);
  if (field.name == kCollationOperator)
    return InvalidArgument("filter operator $collation must be at the top level, once");
  if (IsOperatorOfField(field.name)) {
    return InvalidArgument("filter operator ", field.name, " needs a field: {\"FIELD\": {\"", field.name, "\": ..}}");
  }
  if (field.name == "$where")
    return Invalid(ErrorKind::kJavaScriptFilter, "filter operator $where is not supported; use $expr, not JavaScript");
  return InvalidArgument("filter operator ", field.name, " is not supported");
}

absl::StatusOr<NodePtr> ParseField(const Field& field, const ExpressionsAllowed* expressions) {
  if (field.name.starts_with('$') && !IsFieldOfReference(field.name)) return ParseOuterOperator(field, expressions);
  if (field.value.type() == Type::kRegex) return ParseRegex(field.name, field.value, std::nullopt);
  if (!HoldsOperators(field.value)) return MakeNode(Kind::kEqual, field.name, field.value);
  const std::string_view operators = field.value.AsDocument();
  return expressions != nullptr && HoldsNear(operators) ? ParseNearOperators(field.name, operators)
                                                        : ParseFieldOperators(field.name, operators);
}

// Like ParseFilterDocument, with $collation.
absl::StatusOr<NodePtr> ParseWholeFilter(std::string_view bson, const ExpressionsAllowed* expressions) {
  NodePtr all = MakeNode(Kind::kAnd);
  std::optional<Collation> collation;
  for (const Field& field : Fields(bson)) {
    if (field.name == kCollationOperator && !collation) {
      TERRANE_ASSIGN_OR_RETURN(collation, Collation::Parse(field.value));
    } else {
      TERRANE_ASSIGN_OR_RETURN(all->children.emplace_back(), ParseField(field, expressions));
    }
  }
  all->reports_errors = AsksForErrors(*all);
  if (all->reports_errors) PutExpressionsLast(all.get());
  if (collation) ApplyCollation(*collation, all.get());
  all->collation = collation.value_or(Collation());
  return all;
}

}  // namespace

void ApplyCollation(Collation collation, FilterNode* node) {
  for (const NodePtr& child : node->children) ApplyCollation(collation, child.get());
  const auto is_affected = [collation](const Value& value) { return collation.Affects(value); };
  const bool compares = node->kind >= Kind::kEqual && node->kind <= Kind::kIn;
  if (node->kind == Kind::kExpression) {
    node->collation = collation;
    std::erase_if(node->proven, [&](const FieldCondition& condition) { return is_affected(condition.values[0]); });
  } else if (compares && std::ranges::any_of(node->values, is_affected)) {
    node->collation = collation;
    for (Value& value : node->values) value = collation.Fold(value);
    SortValues(node);
  }
}

bool HoldsOperators(ValueView value) {
  if (value.type() != Type::kDocument) return false;
  auto first = Fields(value.AsDocument()).begin();
  if (first == std::default_sentinel || first->name.empty() || first->name[0] != '$') return false;
  return !IsFieldOfReference(first->name);
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseFieldOperators(std::string_view path, std::string_view bson) {
  NodePtr all = MakeNode(Kind::kAnd, path);
  for (const Field& field : Fields(bson)) {
    if (field.name == "$options") {
      if (!FindDirect(bson, "$regex")) return Wrong(path, "$options", "needs a $regex");
      continue;
    }
    TERRANE_ASSIGN_OR_RETURN(NodePtr child, ParseOperator(path, field, bson));
    all->children.push_back(std::move(child));
  }
  return all;
}

absl::StatusOr<std::unique_ptr<FilterNode>> ParseFilterDocument(std::string_view bson,
                                                                const ExpressionsAllowed* expressions) {
  NodePtr all = MakeNode(Kind::kAnd);
  for (const Field& field : Fields(bson)) {
    TERRANE_ASSIGN_OR_RETURN(NodePtr child, ParseField(field, expressions));
    all->children.push_back(std::move(child));
  }
  return all;
}

Filter::Filter() : root_(MakeNode(Kind::kAnd)), conditions_(std::make_shared<const std::vector<FieldCondition>>()) {}

absl::StatusOr<Filter> Filter::Parse(std::string_view bson, std::optional<int64_t> now_ms) {
  return Metered([&]() -> absl::StatusOr<Filter> {
    TERRANE_RETURN_IF_ERROR(Annotate(ValidateStructure(bson), "filter"));
    const ExpressionsAllowed expressions{.now_ms = now_ms};
    TERRANE_ASSIGN_OR_RETURN(NodePtr root, ParseWholeFilter(bson, &expressions));
    TERRANE_RETURN_IF_ERROR(FindRanking(root.get()));
    if (root->ranking != nullptr) {
      root->values.push_back(Value::Document(bson));
      root->number = now_ms.value_or(0);
    }
    auto conditions = std::make_shared<std::vector<FieldCondition>>();
    CollectConditions(*root, conditions.get());
    Filter filter;
    filter.has_expressions_ = HasExpressions(*root);
    filter.root_ = std::move(root);
    filter.conditions_ = std::move(conditions);
    return filter;
  });
}

absl::StatusOr<Filter> Filter::BoundTo(std::span<const IndexKey* const> indexes) const {
  if (root_->ranking == nullptr || root_->ranking->test) return *this;
  TERRANE_ASSIGN_OR_RETURN(Filter bound, Parse(root_->values[0].view().AsDocument(), root_->number));
  TERRANE_RETURN_IF_ERROR(BindRanking(indexes, bound.root_->ranking));
  return bound;
}

bool Filter::Matches(std::string_view doc) const {
  return has_expressions_ ? CheckDocument(*root_, doc).value_or(false) : MatchesDocument(*root_, doc);
}

absl::StatusOr<bool> Filter::Check(std::string_view doc) const {
  return Metered([&]() -> absl::StatusOr<bool> {
    if (root_->ranking != nullptr && !root_->ranking->test) return UnboundRanking();
    const PatternWatch watch;
    absl::StatusOr<bool> matches = has_expressions_ ? CheckDocument(*root_, doc) : MatchesDocument(*root_, doc);
    if (!watch.status().ok()) matches = watch.status();
    return matches;
  });
}

absl::StatusOr<bool> Filter::Selects(std::string_view doc, bool failure_matches) const {
  absl::StatusOr<bool> matches = Check(doc);
  if (absl::IsResourceExhausted(matches.status())) return matches;
  if (!matches.ok() && !failure_matches &&
      (root_->reports_errors || ErrorKindOf(matches.status()) == ErrorKind::kUnknownTimeZone))
    return matches;
  if (!matches.ok() && ErrorKindOf(matches.status()) != ErrorKind::kCostlyPattern &&
      ErrorKindOf(matches.status()) != ErrorKind::kNoPlan && ErrorKindOf(matches.status()) != ErrorKind::kNeedsWorker)
    matches = failure_matches;
  return matches;
}

absl::StatusOr<Filter> Filter::ParseForElements(ValueView conditions, const Collation* collation) {
  absl::StatusOr<NodePtr> node = MakeNode(Kind::kEqual, "", conditions);
  if (conditions.type() == Type::kRegex) {
    node = ParseRegex("", conditions, std::nullopt);
  } else if (HoldsOperators(conditions)) {
    Fields operators(conditions.AsDocument());
    std::string_view first = operators.begin()->name;
    bool logical = AppliesToDocuments(first);
    node = logical ? ParseFilterDocument(conditions.AsDocument()) : ParseFieldOperators("", conditions.AsDocument());
    if (logical && node.ok()) {
      NodePtr wrapped = MakeNode(Kind::kDocumentMatches);
      wrapped->children.push_back(*std::move(node));
      node = std::move(wrapped);
    }
  } else if (conditions.type() == Type::kDocument) {
    absl::StatusOr<NodePtr> child = ParseFilterDocument(conditions.AsDocument());
    if (!child.ok()) return child.status();
    node = MakeNode(Kind::kDocumentMatches);
    (*node)->children.push_back(*std::move(child));
  }
  if (!node.ok()) return node.status();
  if (collation != nullptr) ApplyCollation(*collation, node->get());
  Filter filter;
  filter.root_ = *std::move(node);
  return filter;
}

bool Filter::MatchesElement(ValueView element) const {
  if (root_->kind == Kind::kDocumentMatches) {
    return element.type() == Type::kDocument && MatchesDocument(*root_->children[0], element.AsDocument());
  }
  // A plain value must equal the element itself. Operators treat the element like the value of a field.
  return root_->kind == Kind::kEqual ? MatchesValue(*root_, element) : MatchesField(*root_, element);
}

std::optional<ValueView> Filter::PinnedValue(std::string_view path) const {
  for (const FieldCondition& condition : *conditions_) {
    bool pins = condition.op == FieldCondition::Op::kEqual ||
                (condition.op == FieldCondition::Op::kIn && condition.values.size() == 1);
    if (!pins || condition.path != path) continue;
    Type type = condition.values[0].type();
    if (type != Type::kArray && type != Type::kNull && type != Type::kUndefined && type != Type::kRegex) {
      return condition.values[0].view();
    }
  }
  return std::nullopt;
}

}  // namespace terrane::document
