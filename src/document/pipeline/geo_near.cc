// $geoNear is a $match with $near, a $sort by the distance, and a $set.

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/pipeline/options.h"
#include "document/pipeline/short_forms.h"
#include "document/search/ranked_filter.h"

namespace terrane::query {

namespace {

using document::Builder;
using document::Value;
using document::ValueView;

// Adds nothing if an option reads a variable of $lookup that has no value yet.
absl::Status AppendNearOperators(const Options& options, Builder* search) {
  const ValueView spherical = options.Any("spherical").value_or(ValueView());
  const std::pair<std::string_view, std::string_view> names[] = {
      {"near", document::IsTrue(spherical) ? "$nearSphere" : "$near"},
      {"minDistance", "$minDistance"},
      {"maxDistance", "$maxDistance"}};
  const std::string nothing = Builder().Finish();
  Builder operators;
  for (const auto& [option, op] : names) {
    const std::optional<ValueView> given = options.Any(option);
    if (!given) continue;
    const absl::StatusOr<document::Expression> expression = document::Expression::Parse(*given);
    TERRANE_RETURN_IF_ERROR(Annotate(expression.status(), option));
    if (expression->fields() != std::vector<std::string>()) return absl::OkStatus();
    document::Evaluation evaluation(0);
    evaluation.Begin(nothing);
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> value, expression->Evaluate(&evaluation));
    if (option != "near" && !(value && value->IsNumber()))
      return Invalid(ErrorKind::kWrongType, option, " must be a number");
    operators.Append(op, value.value_or(ValueView()));
  }
  search->Append("near", operators);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<WrittenStage>> LongGeoNear(ValueView operand) {
  Options options(operand, {"near", "distanceField?", "spherical?", "minDistance?", "maxDistance?", "query?",
                            "distanceMultiplier?", "includeLocs?", "key?", "uniqueDocs?"});
  const std::optional<std::string_view> distance_field = options.Path("distanceField"),
                                        location_field = options.Path("includeLocs");
  Builder filter, search = Builder().Append("key", options.Path("key").value_or(""));
  for (const document::Field& field : document::Fields(options.Object("query").value_or("")))
    filter.AppendElement(field.element);
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_RETURN_IF_ERROR(AppendNearOperators(options, &search));
  Builder distance = Builder().Append("$meta", "geoNearDistance");
  if (const std::optional<ValueView> given = options.Any("distanceMultiplier")) {
    if (!given->IsNumber()) return Invalid(ErrorKind::kWrongType, "distanceMultiplier must be a number");
    const double factor = document::expression::ToDouble(*given);
    if (!(factor >= 0)) return InvalidArgument("distanceMultiplier must not be negative");
    distance = Builder().Append("$multiply", document::ArrayBuilder().Add(distance).Add(factor));
  }
  std::vector<WrittenStage> stages = {
      {"$match", Value::Document(document::WantingMeta(filter.Append(document::kGeoNearOperator, search).Finish()))},
      {"$sort", Value::Document(document::NearestFirst())}};
  if (distance_field) stages.push_back({"$set", Value::Document(Builder().Append(*distance_field, distance).Finish())});
  if (location_field)
    stages.push_back(
        {"$set",
         Value::Document(Builder().Append(*location_field, Builder().Append("$meta", "geoNearPoint")).Finish())});
  return stages;
}

}  // namespace terrane::query
