#include "document/pipeline/granularity.h"

#include <cmath>
#include <span>

#include "common/base/mistake.h"
#include "document/expression/expression_decimal.h"

namespace terrane::query {
namespace {

using document::Value;
using document::ValueView;

// The preferred numbers of ISO 3 and IEC 60063.
constexpr int kRenard40[] = {100, 106, 112, 118, 125, 132, 140, 150, 160, 170, 180, 190, 200, 212,
                             224, 236, 250, 265, 280, 300, 315, 335, 355, 375, 400, 425, 450, 475,
                             500, 530, 560, 600, 630, 670, 710, 750, 800, 850, 900, 950};
// MongoDB's R80 has only the numbers between those.
constexpr int kRenard80[] = {103, 109, 115, 122, 128, 136, 145, 155, 165, 175, 185, 195, 206, 218,
                             230, 243, 258, 272, 290, 307, 325, 345, 365, 387, 412, 437, 462, 487,
                             515, 545, 575, 615, 650, 690, 730, 775, 825, 875, 925, 975};
constexpr int kSeriesE24[] = {100, 110, 120, 130, 150, 160, 180, 200, 220, 240, 270, 300,
                              330, 360, 390, 430, 470, 510, 560, 620, 680, 750, 820, 910};

std::vector<int> SeriesE192() {
  std::vector<int> numbers(192);
  for (size_t i = 0; i < numbers.size(); ++i)
    numbers[i] = static_cast<int>(std::lround(100 * std::pow(10, static_cast<double>(i) / 192)));
  numbers[185] = 920;  // the standard's one exception
  return numbers;
}

// So many of the numbers, evenly spread.
std::vector<int> ThinnedSeries(std::span<const int> numbers, size_t count) {
  std::vector<int> kept;
  for (size_t i = 0; i < numbers.size(); i += numbers.size() / count) kept.push_back(numbers[i]);
  return kept;
}

}  // namespace

absl::StatusOr<Granularity> Granularity::Named(std::string_view name) {
  Granularity series;
  if (name == "1-2-5") series.hundredths_ = std::vector<int>{100, 200, 500};
  if (name == "R80") series.hundredths_ = ThinnedSeries(kRenard80, std::size(kRenard80));
  for (size_t count = 5; count <= 40; count *= 2) {
    if (name == StrCat("R", count)) series.hundredths_ = ThinnedSeries(kRenard40, count);
  }
  if (name == "R40") std::erase(series.hundredths_, 335);  // as in MongoDB
  for (size_t count = 6; count <= 192; count *= 2) {
    if (name != StrCat("E", count)) continue;
    series.hundredths_ = count <= 24 ? ThinnedSeries(kSeriesE24, count) : ThinnedSeries(SeriesE192(), count);
  }
  if (!series.hundredths_.empty() || name == "POWERSOF2") return series;
  return Mistaken({Flaw::kValue, "granularity"},
                  "granularity must be R5, R10, R20, R40, R80, E6, E12, E24, E48, E96, E192, 1-2-5 or POWERSOF2");
}

absl::Status Granularity::Check(ValueView value) {
  if (value.IsNumber() && document::Compare(value, Value::Int32(0)) >= 0) return absl::OkStatus();
  return Mistaken({value.IsNumber() ? Flaw::kValue : Flaw::kType, "value", "$bucketAuto"},
                  "with a granularity, groupBy must give numbers that are not negative");
}

Value Granularity::Beyond(ValueView number, int direction) const {
  const double about = document::expression::ToDouble(number);
  if (!std::isnormal(about)) return Value(number);
  const bool is_decimal = number.type() == document::Type::kDecimal128;
  const double place =
      hundredths_.empty() ? std::log2(about) : std::log10(about) * static_cast<double>(hundredths_.size());
  // No number of a series is two steps from where the logarithm expects it.
  for (int index = static_cast<int>(std::lround(place)) - 2 * direction;; index += direction) {
    Value candidate = At(index, is_decimal);
    if (document::Compare(candidate, number) * direction > 0) return candidate;
  }
}

Value Granularity::At(int index, bool as_decimal) const {
  if (hundredths_.empty()) {
    const double power = std::ldexp(1.0, index);
    if (as_decimal) return Value::Decimal(document::expression::ExactDecimal(power));
    if (index < 0 || index > 62) return Value::Double(power);
    return index <= 30 ? Value::Int32(static_cast<int32_t>(power)) : Value::Int64(static_cast<int64_t>(power));
  }
  const int size = static_cast<int>(hundredths_.size());
  const int step = (index % size + size) % size;
  const document::Decimal128 exact = document::expression::TimesTenTo(
      document::ToDecimal(Value::Int32(hundredths_[static_cast<size_t>(step)])), (index - step) / size - 2);
  return as_decimal ? Value::Decimal(exact) : Value::Double(document::expression::ToDouble(exact));
}

}  // namespace terrane::query
