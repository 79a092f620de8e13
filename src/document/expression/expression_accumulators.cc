// $sum $avg $min $max $stdDevPop $stdDevSamp $median $percentile as expressions. They take several operands, or one array
// with all values.
#include <cmath>
#include <utility>
#include <vector>

#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_sum.h"
#include "document/expression/percentile.h"

namespace terrane::document::expression {
namespace {

template <typename Take>
void ForEachValue(const Call& call, Take take) {
  if (call.size() == 1 && IsArray(call[0])) {
    for (const Field& element : Fields(call[0]->AsDocument())) take(element.value);
    return;
  }
  for (const Operand& value : call.operands()) {
    if (value) take(*value);
  }
}

NumberSum SumOf(const Call& call) {
  NumberSum sum;
  ForEachValue(call, [&sum](ValueView value) {
    if (value.IsNumber()) sum.Add(value);
  });
  return sum;
}

Result Extreme(const Call& call, bool greatest) {
  Operand found;
  ForEachValue(call, [&call, &found, greatest](ValueView value) {
    if (IsNullish(value)) return;
    const int order = found ? call.Compare(value, found) : 0;
    if (!found || (greatest ? order > 0 : order < 0)) found = value;
  });
  return found ? Result(found) : Call::Null();
}

Result Deviation(const Call& call, bool sample) {
  // Welford's algorithm: no large squares that cancel each other.
  double count = 0;
  double mean = 0;
  double squares = 0;
  ForEachValue(call, [&](ValueView value) {
    if (!value.IsNumber()) return;
    const double number = ToDouble(value);
    const double difference = number - mean;
    mean += difference / ++count;
    squares += difference * (number - mean);
  });
  const double divisor = sample ? count - 1 : count;
  return divisor < 1 ? Call::Null() : call.Double(std::sqrt(squares / divisor));
}

// The input is the first operand, and the method the last.
Result PercentilesOf(const Call& call, const std::vector<double>& fractions, bool as_array) {
  if (const absl::Status wrong = CheckPercentileMethod(*call[call.size() - 1]); !wrong.ok())
    return call.Wrong(MessageOf(wrong));
  std::vector<double> numbers;
  ForEachValue(Call(call.node(), call.evaluation(), call.operands().first(1)), [&numbers](ValueView value) {
    if (value.IsNumber()) numbers.push_back(ToDouble(value));
  });
  const Value result = Percentiles(std::move(numbers), fractions, as_array);
  return result.view().bytes().size() > call.room() ? call.TooLarge() : call.Keep(result);
}

}  // namespace

Result Median(const Call& call) {
  return PercentilesOf(call, {0.5}, false);
}
Result Percentile(const Call& call) {
  const absl::StatusOr<std::vector<double>> fractions = ReadFractions(call[1].value_or(ValueView()));
  return fractions.ok() ? PercentilesOf(call, *fractions, true) : call.Wrong(MessageOf(fractions.status()));
}
Result Sum(const Call& call) {
  return call.Keep(SumOf(call).Total());
}
Result Avg(const Call& call) {
  return call.Keep(SumOf(call).Average());
}
Result Max(const Call& call) {
  return Extreme(call, true);
}
Result Min(const Call& call) {
  return Extreme(call, false);
}
Result StdDevPop(const Call& call) {
  return Deviation(call, false);
}
Result StdDevSamp(const Call& call) {
  return Deviation(call, true);
}

}  // namespace terrane::document::expression
