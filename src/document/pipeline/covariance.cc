#include "document/pipeline/covariance.h"

#include <cmath>
#include <functional>

#include "document/builder.h"
#include "document/expression/expression_decimal.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;
using document::ValueView;

template <auto of_decimals, typename OfDoubles>
Value InWiderType(ValueView a, ValueView b) {
  if (a.type() == Type::kDecimal128 || b.type() == Type::kDecimal128)
    return Value::Decimal(of_decimals(ToDecimal(a), ToDecimal(b)));
  return Value::Double(OfDoubles()(document::expression::ToDouble(a), document::expression::ToDouble(b)));
}
constexpr auto kPlus = InWiderType<document::Add, std::plus<>>;
constexpr auto kTimes = InWiderType<document::Multiply, std::multiplies<>>;
constexpr auto kOver = InWiderType<document::expression::Divide, std::divides<>>;

bool IsFiniteNumber(ValueView number) {
  return number.type() == Type::kDecimal128 ? document::expression::IsFinite(number.AsDecimal128())
                                            : std::isfinite(document::expression::ToDouble(number));
}

}  // namespace

void GatheredCovariance::Add(ValueView pair) {
  if (pair.type() != Type::kArray || document::FindDirect(pair.AsDocument(), "2")) return;
  const ValueView x = document::FindDirect(pair.AsDocument(), "0").value_or(ValueView());
  const ValueView y = document::FindDirect(pair.AsDocument(), "1").value_or(ValueView());
  if (!x.IsNumber() || !y.IsNumber()) return;
  if (IsFiniteNumber(x) && IsFiniteNumber(y)) return Merge(1, x, y);
  products_ = kPlus(products_, kTimes(x, y));
}

void GatheredCovariance::Merge(int64_t count, ValueView mean_x, ValueView mean_y) {
  count_ += count;
  if (count_ == count) {
    mean_x_ = Value(mean_x);
    mean_y_ = Value(mean_y);
    return;
  }
  const auto minus = [](ValueView a, ValueView b) { return kPlus(a, kTimes(b, Value::Int32(-1))); };
  const Value theirs = Value::Int64(count), all = Value::Int64(count_);
  const Value pull_x = kTimes(minus(mean_x, mean_x_), theirs);
  mean_x_ = kPlus(mean_x_, kOver(pull_x, all));
  const Value pull_y = kTimes(minus(mean_y, mean_y_), theirs);
  mean_y_ = kPlus(mean_y_, kOver(pull_y, all));
  // A mean that has overflowed would turn the sign.
  products_ = kPlus(products_, kTimes(pull_x, IsFiniteNumber(pull_y) ? minus(mean_y, mean_y_) : pull_y));
}

Value GatheredCovariance::Result(bool of_sample) const {
  const int64_t divisor = of_sample ? count_ - 1 : count_;
  if (divisor <= 0) return {};
  return count_ == 1 ? Value::Double(0) : kOver(products_, Value::Int64(divisor));
}

Value GatheredCovariance::State() const {
  document::Builder state;
  state.Append("c", count_).Append("x", mean_x_).Append("y", mean_y_).Append("p", products_);
  return {Type::kDocument, state.Finish()};
}

bool GatheredCovariance::MergeState(std::string_view state) {
  const auto field = [state](std::string_view name) { return document::FindDirect(state, name).value_or(ValueView()); };
  const int64_t count = field("c").ToInt64().value_or(-1);
  if (count < 0 || !field("x").IsNumber() || !field("y").IsNumber() || !field("p").IsNumber()) return false;
  if (count > 0) Merge(count, field("x"), field("y"));
  products_ = kPlus(products_, field("p"));
  return true;
}

}  // namespace terrane::query
