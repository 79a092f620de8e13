#include "document/pipeline/offset.h"

#include <string>

#include "common/base/status.h"
#include "document/builder.h"

namespace terrane::query {

using document::Builder;
using document::Type;
using document::Value;
using document::ValueView;

absl::Status CheckPosition(std::string_view what, std::optional<ValueView> value, bool is_date) {
  if (value && (is_date ? value->type() == Type::kDate : value->IsNumber())) return absl::OkStatus();
  return InvalidArgument(what, " must be ", is_date ? "a date if there is a unit" : "a number if there is no unit",
                         ", but is ", value ? TypeName(value->type()) : "missing");
}

absl::StatusOr<Offset> Offset::Parse(std::string_view what, ValueView amount, std::optional<std::string_view> unit) {
  if (!amount.IsNumber()) return InvalidArgument(what, " must be a number");
  if (unit && !amount.ToInt64()) return InvalidArgument(what, " must be a whole number if there is a unit");
  Builder sum;
  if (unit) {
    const Builder literal = Builder().Append("$literal", *unit);
    sum.Append("$dateAdd", Builder().Append("startDate", "$$v").Append("unit", literal).Append("amount", amount));
  } else {
    sum.Append("$add", document::ArrayBuilder().Add("$$v").Add(amount));
  }
  Offset offset;
  TERRANE_ASSIGN_OR_RETURN(offset.sum_, document::Expression::Parse(Value::Document(sum.Finish()), {"v"}));
  document::Evaluation evaluation(0);
  if (unit) TERRANE_RETURN_IF_ERROR(Annotate(offset.AddTo(Value::Date(0), &evaluation).status(), what));
  return offset;
}

absl::StatusOr<Value> Offset::AddTo(ValueView position, document::Evaluation* evaluation) const {
  static const std::string no_fields = Builder().Finish();
  evaluation->Begin(no_fields);
  evaluation->variable(0) = position;
  TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> sum, sum_.Evaluate(evaluation));
  return Value(*sum);
}

}  // namespace terrane::query
