#include "document/pipeline/short_forms.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression.h"
#include "document/pipeline/field_path.h"

namespace terrane::query {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;
using WrittenStages = std::vector<WrittenStage>;

Value ObjectOf(const Builder& fields) {
  return {Type::kDocument, fields.Finish()};
}

// Whether the value is a path or an operator, and no constant.
bool IsComputed(ValueView operand) {
  if (operand.type() == Type::kString) return operand.AsString().starts_with('$');
  if (operand.type() != Type::kDocument) return false;
  const Fields::Iterator first = Fields(operand.AsDocument()).begin();
  return first != std::default_sentinel && first->name.starts_with('$');
}

Flaw FlawOfName(ValueView name) {
  if (name.type() != Type::kString) return Flaw::kType;
  if (name.AsString().empty()) return Flaw::kEmpty;
  if (name.AsString().starts_with('$')) return Flaw::kDollar;
  return name.AsString().find('.') != std::string_view::npos ? Flaw::kDot : Flaw::kValue;
}

absl::StatusOr<WrittenStages> LongCount(ValueView operand) {
  const std::string_view name = operand.type() == Type::kString ? operand.AsString() : "";
  const bool valid =
      !name.empty() && name[0] != '$' && name != "_id" && name.find_first_of(std::string_view(".\0", 2)) == name.npos;
  if (!valid) return Mistaken({FlawOfName(operand)}, "needs the name of a field, without $ and dots, and not '_id'");
  return WrittenStages{{"$group", ObjectOf(Builder().AppendNull("_id").Append(name, Builder().Append("$sum", 1)))},
                       {"$project", ObjectOf(Builder().Append("_id", 0))}};
}

absl::StatusOr<WrittenStages> LongSortByCount(ValueView operand) {
  if (!IsComputed(operand)) return InvalidArgument("needs a path such as \"$customer\", or an object with an operator");
  const Builder groups = Builder().Append("_id", operand).Append("count", Builder().Append("$sum", 1));
  return WrittenStages{{"$group", ObjectOf(groups)}, {"$sort", ObjectOf(Builder().Append("count", -1))}};
}

// Gives each document a random number, and keeps those with the least.
absl::StatusOr<WrittenStages> LongSample(ValueView operand) {
  const Options options(operand, {"size"});
  TERRANE_RETURN_IF_ERROR(options.status());
  const int64_t size = options.Any("size")->ToInt64().value_or(0);
  if (size < 1)
    return Mistaken({options.Any("size")->IsNumber() ? Flaw::kValue : Flaw::kType, "size"},
                    "size must be a whole number of at least 1");
  const Builder numbered = Builder().Append("r", Builder().Append("$rand", Builder())).Append("d", "$$ROOT");
  return WrittenStages{{"$replaceWith", ObjectOf(numbered)},
                       {"$sort", ObjectOf(Builder().Append("r", 1))},
                       {"$limit", Value::Int64(size)},
                       {"$replaceWith", Value::String("$d")}};
}

absl::StatusOr<Value> BucketConstant(std::string_view option, ValueView spec) {
  const absl::StatusOr<document::Expression> parsed = document::Expression::Parse(spec);
  if (!parsed.ok()) return Annotate(parsed.status(), option);
  if (!parsed->is_constant() || !parsed->constant()) return InvalidArgument(option, " must be constant");
  return Value(*parsed->constant());
}

absl::Status WrongBoundary(Flaw flaw, size_t index) {
  return Mistaken({flaw, "boundaries"}, "boundaries must have one type, and ascend; element ", index, " does not");
}

absl::StatusOr<std::vector<Value>> ParseBoundaries(std::string_view array) {
  constexpr size_t kMostBoundaries = 10'000;
  std::vector<Value> bounds;
  for (const Field& element : Fields(array)) {
    if (bounds.size() == kMostBoundaries) return InvalidArgument("has more than ", kMostBoundaries, " boundaries");
    TERRANE_ASSIGN_OR_RETURN(Value bound, BucketConstant("boundaries", element.value));
    if (!bounds.empty() && TypeRank(bound.type()) != TypeRank(bounds.back().type()))
      return WrongBoundary(Flaw::kConflict, bounds.size());
    bounds.push_back(std::move(bound));
  }
  if (bounds.size() < 2) return Mistaken({Flaw::kCount, "boundaries"}, "needs at least two boundaries");
  return bounds;
}

absl::Status CheckOrderOfBuckets(const std::vector<Value>& bounds, const std::optional<Value>& other,
                                 document::Collation collation) {
  for (size_t i = 1; i < bounds.size(); ++i) {
    if (collation.Compare(bounds[i - 1], bounds[i]) >= 0) return WrongBoundary(Flaw::kValue, i);
  }
  const auto is_inside = [&](document::Collation by) {
    return other && by.Compare(*other, bounds.front()) >= 0 && by.Compare(*other, bounds.back()) < 0;
  };
  if (!is_inside(collation)) return absl::OkStatus();
  // Version 0.1 accepts a default whose bytes lie outside. That is harmless, unless it equals the _id of a bucket.
  const auto is_default = [&](const Value& bound) { return collation.Compare(*other, bound) == 0; };
  if (!is_inside(document::Collation()) && std::ranges::none_of(bounds, is_default)) return absl::OkStatus();
  return Mistaken({Flaw::kValue, "default"}, "default must be less than the first boundary, or not less than the last");
}

Builder LiteralOf(ValueView value) {
  return Builder().Append("$literal", value);
}

Builder ValueIs(std::string_view comparison, ValueView bound) {
  return Builder().Append(comparison, ArrayBuilder().Add("$$value").Add(LiteralOf(bound)));
}

// An expression that finds the greatest of the bounds [first, end) that is not above $$value, by bisection.
Builder LowerBound(const std::vector<Value>& bounds, size_t first, size_t end) {
  if (end - first == 1) return LiteralOf(bounds[first]);
  const size_t middle = first + (end - first) / 2;
  ArrayBuilder choice;
  choice.Add(ValueIs("$lt", bounds[middle]))
      .Add(LowerBound(bounds, first, middle))
      .Add(LowerBound(bounds, middle, end));
  return Builder().Append("$cond", choice);
}

absl::StatusOr<WrittenStages> LongBucket(ValueView operand) {
  Options options(operand, {"groupBy", "boundaries", "default?", "output?"});
  const std::optional<std::string_view> boundaries = options.Array("boundaries");
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Value> bounds, ParseBoundaries(*boundaries));
  const ArrayBuilder inside = ArrayBuilder().Add(ValueIs("$gte", bounds.front())).Add(ValueIs("$lt", bounds.back()));
  const Builder branch = Builder()
                             .Append("case", Builder().Append("$and", inside))
                             .Append("then", LowerBound(bounds, 0, bounds.size() - 1));
  Builder choice = Builder().Append("branches", ArrayBuilder().Add(branch));
  std::optional<Value> other;
  if (const std::optional<ValueView> spec = options.Any("default")) {
    TERRANE_ASSIGN_OR_RETURN(const Value constant, BucketConstant("default", *spec));
    choice.Append("default", LiteralOf(constant));
    other = constant;
  }
  std::function<absl::Status(document::Collation)> check;
  if (document::Collation::MayHaveText(bounds.front())) {
    check = [bounds, other](document::Collation collation) {
      return MadeIn("$bucket", CheckOrderOfBuckets(bounds, other, collation));
    };
  } else {
    TERRANE_RETURN_IF_ERROR(CheckOrderOfBuckets(bounds, other, document::Collation()));
  }
  const Builder let = Builder()
                          .Append("vars", Builder().Append("value", *options.Any("groupBy")))
                          .Append("in", Builder().Append("$switch", choice));
  TERRANE_ASSIGN_OR_RETURN(Value group, GroupOfBuckets(ObjectOf(Builder().Append("$let", let)), &options));
  return WrittenStages{{"$group", std::move(group), std::move(check)}, {"$sort", ObjectOf(Builder().Append("_id", 1))}};
}

// The option partitionBy of $setWindowFields.
absl::StatusOr<Value> PartitionOfFill(Options* options) {
  const std::optional<std::string_view> paths = options->Array("partitionByFields");
  TERRANE_RETURN_IF_ERROR(options->status());
  const std::optional<ValueView> expression = options->Any("partitionBy");
  if (!paths) return Value(expression.value_or(ValueView()));
  if (expression) return InvalidArgument("needs partitionBy or partitionByFields, not both");
  Builder values;
  for (const Field& path : Fields(*paths)) {
    if (path.value.type() != Type::kString) return InvalidArgument("partitionByFields must be an array of paths");
    TERRANE_RETURN_IF_ERROR(CheckPath("partitionByFields", path.value.AsString()));
    values.Append(path.name, StrCat("$", path.value.AsString()));
  }
  return ObjectOf(values);
}

absl::StatusOr<WrittenStages> LongFill(ValueView operand) {
  Options options(operand, {"partitionBy?", "partitionByFields?", "sortBy?", "output"});
  const std::optional<std::string_view> output = options.Object("output");
  TERRANE_ASSIGN_OR_RETURN(const Value partition, PartitionOfFill(&options));
  std::optional<Builder> by_method;
  std::optional<Builder> by_value;
  for (const Field& field : Fields(*output)) {
    Options how(field.value, {"value?", "method?"});
    const std::optional<std::string_view> method = how.Text("method");
    const std::optional<ValueView> value = how.Any("value");
    TERRANE_RETURN_IF_ERROR(Annotate(how.status(), StrCat("field '", field.name, "'")));
    if (value ? method.has_value() : method != "locf" && method != "linear")
      return InvalidArgument("field '", field.name, "' needs either a value, or the method locf or linear");
    const std::string old = StrCat("$", field.name);
    std::optional<Builder>& fields = value ? by_value : by_method;
    if (!fields) fields.emplace();
    fields->Append(field.name, value ? Builder().Append("$ifNull", ArrayBuilder().Add(old).Add(*value))
                                     : Builder().Append(method == "locf" ? "$locf" : "$linearFill", old));
  }
  WrittenStages stages;
  if (by_method) {
    Builder window = Builder().Append("partitionBy", partition).Append("output", *by_method);
    if (const std::optional<ValueView> order = options.Any("sortBy")) window.Append("sortBy", *order);
    stages.push_back({"$setWindowFields", ObjectOf(window)});
  }
  if (by_value) stages.push_back({"$set", ObjectOf(*by_value)});
  if (stages.empty()) return InvalidArgument("output needs at least one field");
  return stages;
}

}  // namespace

absl::StatusOr<Value> GroupOfBuckets(ValueView id, Options* options) {
  const std::optional<std::string_view> output = options->Object("output");
  TERRANE_RETURN_IF_ERROR(options->status());
  if (!IsComputed(*options->Any("groupBy")))
    return Mistaken({Flaw::kType, "groupBy"},
                    "groupBy must be a path such as \"$total\", or an object with an operator");
  Builder group = Builder().Append("_id", id);
  if (!output) group.Append("count", Builder().Append("$sum", 1));
  for (const Field& field : Fields(output.value_or(""))) group.AppendElement(field.element);
  return ObjectOf(group);
}

absl::StatusOr<std::vector<WrittenStage>> LongForm(std::string_view name, ValueView operand) {
  if (name == "$count") return LongCount(operand);
  if (name == "$sortByCount") return LongSortByCount(operand);
  if (name == "$sample") return LongSample(operand);
  if (name == "$fill") return LongFill(operand);
  if (name == "$geoNear") return LongGeoNear(operand);
  if (name == "$bucket") return LongBucket(operand);
  return WrittenStages{{name, Value(operand)}};
}

}  // namespace terrane::query
