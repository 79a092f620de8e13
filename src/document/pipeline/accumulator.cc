#include "document/pipeline/accumulator.h"

#include <algorithm>
#include <iterator>

#include "common/base/error_kind.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/expression/percentile.h"
#include "document/pipeline/options.h"

namespace terrane::query {
namespace {

using document::Expression;
using document::Field;
using document::Fields;
using document::SortOrder;
using document::Type;
using document::ValueView;
using Form = AccumulatorName::Form;
using Operator = Accumulator::Operator;

constexpr AccumulatorName kAccumulators[] = {
    {"$sum", Operator::kSum, Form::kExpression},
    {"$count", Operator::kCount, Form::kNothing},
    {"$avg", Operator::kAvg, Form::kExpression},
    {"$stdDevPop", Operator::kStdDevPop, Form::kExpression},
    {"$stdDevSamp", Operator::kStdDevSamp, Form::kExpression},
    {"$min", Operator::kMin, Form::kExpression},
    {"$max", Operator::kMax, Form::kExpression},
    {"$first", Operator::kFirst, Form::kExpression},
    {"$last", Operator::kLast, Form::kExpression},
    {"$push", Operator::kPush, Form::kExpression},
    {"$addToSet", Operator::kAddToSet, Form::kExpression},
    {"$mergeObjects", Operator::kMergeObjects, Form::kExpression},
    {"$firstN", Operator::kFirstN, Form::kInputAndN},
    {"$lastN", Operator::kLastN, Form::kInputAndN},
    {"$minN", Operator::kMinN, Form::kInputAndN},
    {"$maxN", Operator::kMaxN, Form::kInputAndN},
    {"$top", Operator::kTop, Form::kOutput},
    {"$bottom", Operator::kBottom, Form::kOutput},
    {"$topN", Operator::kTopN, Form::kOutputAndN},
    {"$bottomN", Operator::kBottomN, Form::kOutputAndN},
    {"$median", Operator::kMedian, Form::kInputAndMethod},
    {"$percentile", Operator::kPercentile, Form::kInputAndMethod},
    {"$concatArrays", Operator::kConcatArrays, Form::kExpression},
    {"$setUnion", Operator::kSetUnion, Form::kExpression},
};

// Reads {n: .., input: ..} and {n: .., sortBy: .., output: ..}.
absl::Status ParseArguments(Form form, ValueView operand, Accumulator* out) {
  const bool sorts = form == Form::kOutput || form == Form::kOutputAndN;
  const bool counts = form != Form::kOutput;
  const std::string_view input_name = sorts ? "output" : "input";
  if (operand.type() != Type::kDocument) {
    return InvalidArgument(out->name, " needs an object with ",
                           !counts ? ""
                           : sorts ? "n, "
                                   : "n and ",
                           sorts ? "sortBy and " : "", input_name);
  }
  for (const Field& field : Fields(operand.AsDocument())) {
    if (field.name == input_name) {
      TERRANE_ASSIGN_OR_RETURN(out->input, Expression::Parse(field.value));
    } else if (field.name == "n" && counts) {
      TERRANE_ASSIGN_OR_RETURN(out->n, Expression::Parse(field.value));
    } else if (field.name == "sortBy" && sorts) {
      if (field.value.type() != Type::kDocument) return InvalidArgument(out->name, ": sortBy must be an object");
      absl::StatusOr<SortOrder> order = SortOrder::Parse(field.value.AsDocument());
      if (!order.ok()) return Annotate(order.status(), out->name);
      out->order = *std::move(order);
    } else {
      return InvalidArgument(out->name, " has no argument '", field.name, "'");
    }
  }
  if (!out->input) return InvalidArgument(out->name, " lacks the argument '", input_name, "'");
  if (sorts && !out->order) return InvalidArgument(out->name, " lacks the argument 'sortBy'");
  if (counts && !out->n) return InvalidArgument(out->name, " lacks the argument 'n'");
  // If n depends on the group, it is checked when the group begins.
  if (counts && out->n->is_constant()) return CheckAccumulatorCount(out->name, out->n->constant()).status();
  return absl::OkStatus();
}

// Reads {input: .., method: ..}, for $percentile with p.
absl::Status ParsePercentile(ValueView operand, Accumulator* out) {
  const bool is_median = out->op == Operator::kMedian;
  const Options options =
      is_median ? Options(operand, {"input", "method"}) : Options(operand, {"input", "p", "method"});
  TERRANE_RETURN_IF_ERROR(options.status());
  TERRANE_RETURN_IF_ERROR(document::CheckPercentileMethod(*options.Any("method")));
  TERRANE_ASSIGN_OR_RETURN(out->input, Expression::Parse(*options.Any("input")));
  out->fractions = {0.5};
  if (is_median) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const Expression p, Expression::Parse(*options.Any("p")));
  if (!p.is_constant()) return InvalidArgument("p must be constant");
  TERRANE_ASSIGN_OR_RETURN(out->fractions, document::ReadFractions(p.constant().value_or(ValueView())));
  return absl::OkStatus();
}

}  // namespace

std::span<const AccumulatorName> AllAccumulators() {
  return kAccumulators;
}

absl::StatusOr<int64_t> CheckAccumulatorCount(std::string_view accumulator, std::optional<ValueView> n) {
  const std::optional<int64_t> count = n ? n->ToInt64() : std::nullopt;
  if (!count || *count < 1) return InvalidArgument(accumulator, ": n must be a whole number greater than 0");
  return *count;
}

absl::StatusOr<int64_t> ConstantCount(const Accumulator& accumulator) {
  if (!accumulator.n) return 1;
  if (!accumulator.n->is_constant()) return InvalidArgument(accumulator.name, ": n must be constant");
  return CheckAccumulatorCount(accumulator.name, accumulator.n->constant());
}

absl::StatusOr<Accumulator> Accumulator::Parse(std::string_view field, ValueView spec) {
  if (spec.type() != Type::kDocument) {
    return Mistaken({Flaw::kForm, "", "accumulator"},
                    "needs an accumulator such as {\"$sum\": 1}, not a value of type ", TypeName(spec.type()));
  }
  const Fields operators(spec.AsDocument());
  auto first = operators.begin();
  if (first == operators.end())
    return Mistaken({Flaw::kForm, "", "accumulator"}, "needs an accumulator such as {\"$sum\": 1}");
  const Field only = *first;
  const auto entry = std::ranges::find(kAccumulators, only.name, &AccumulatorName::name);
  if (only.name == "$accumulator")
    return Invalid(ErrorKind::kJavaScript,
                   "accumulator $accumulator is not supported; use $push and $reduce, not JavaScript");
  if (entry == std::end(kAccumulators))
    return Mistaken({Flaw::kUnknown, "", "accumulator"}, "accumulator ", only.name, " is not supported");
  if (++first != operators.end()) {
    return Mistaken({Flaw::kConflict, "", "accumulator"}, "needs one accumulator, but has ", only.name, " and ",
                    first->name);
  }

  Accumulator out;
  out.field = std::string(field);
  out.name = entry->name;
  out.op = entry->op;
  if (only.value.type() == Type::kArray)
    return Mistaken({Flaw::kType, "", "accumulator"}, only.name, " takes one expression, not an array");
  if (entry->form == Form::kExpression) {
    TERRANE_ASSIGN_OR_RETURN(out.input, Expression::Parse(only.value));
  } else if (entry->form == Form::kNothing) {
    const bool empty =
        only.value.type() == Type::kDocument && Fields(only.value.AsDocument()).begin() == std::default_sentinel;
    if (!empty) return InvalidArgument(only.name, " takes no argument; write {\"", only.name, "\": {}}");
  } else if (entry->form == Form::kInputAndMethod) {
    TERRANE_RETURN_IF_ERROR(Annotate(MadeIn(only.name, ParsePercentile(only.value, &out)), only.name));
  } else {
    TERRANE_RETURN_IF_ERROR(ParseArguments(entry->form, only.value, &out));
  }
  return out;
}

}  // namespace terrane::query
