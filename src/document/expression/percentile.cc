#include "document/expression/percentile.h"

#include <algorithm>
#include <cmath>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"

namespace terrane::document {

absl::Status CheckPercentileMethod(ValueView method) {
  if (Equal(method, Value::String("approximate"))) return absl::OkStatus();
  return InvalidArgument("needs the method \"approximate\"");
}

absl::StatusOr<std::vector<double>> ReadFractions(ValueView p) {
  std::vector<double> fractions;
  for (const Field& element : Fields(p.type() == Type::kArray ? p.AsDocument() : std::string_view())) {
    fractions.push_back(element.value.IsNumber() ? expression::ToDouble(element.value) : -1);
  }
  const auto is_valid = [](double fraction) { return fraction >= 0 && fraction <= 1; };
  if (!fractions.empty() && std::ranges::all_of(fractions, is_valid)) return fractions;
  return InvalidArgument("needs an array of numbers from 0 to 1 as p");
}

Value Percentiles(std::vector<double> numbers, const std::vector<double>& fractions, bool as_array) {
  std::erase_if(numbers, [](double number) { return std::isnan(number); });
  // Selecting takes linear time for each fraction.
  const bool sorts = fractions.size() > 4;
  if (sorts) std::ranges::sort(numbers);
  const auto at = [&numbers, sorts](double fraction) {
    if (numbers.empty()) return Value();
    const double rank = std::max(std::ceil(fraction * static_cast<double>(numbers.size())), 1.0);
    const auto place = numbers.begin() + static_cast<std::ptrdiff_t>(rank) - 1;
    if (!sorts) std::ranges::nth_element(numbers, place);
    return Value::Double(*place);
  };
  if (!as_array) return at(fractions.front());
  ArrayBuilder all;
  for (const double fraction : fractions) all.Add(at(fraction));
  return {Type::kArray, all.Finish()};
}

}  // namespace terrane::document
