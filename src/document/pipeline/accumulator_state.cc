#include "document/pipeline/accumulator_state.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/error_kind.h"
#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/expression/percentile.h"
#include "document/work_meter.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;
using document::ValueView;
using Operator = Accumulator::Operator;

bool IsNullish(const std::optional<ValueView>& value) {
  return !value || value->type() == Type::kNull || value->type() == Type::kUndefined;
}

bool IsBetter(Operator op, document::Collation collation, ValueView value, const GatheredValue& best) {
  if (!best.value()) return true;
  const int order = collation.Compare(value, *best.value());
  return op == Operator::kMin ? order < 0 : order > 0;
}

Value PercentileResult(const Accumulator& accumulator, const GatheredList& list) {
  std::vector<double> numbers;
  numbers.reserve(list.values.size());
  for (const Value& value : list.values) numbers.push_back(document::expression::ToDouble(value));
  return document::Percentiles(std::move(numbers), accumulator.fractions, accumulator.op == Operator::kPercentile);
}

}  // namespace

std::optional<std::string> RankingKey(const Accumulator& accumulator, std::optional<ValueView> value,
                                      std::string_view document, document::Collation collation) {
  if (!accumulator.order && IsNullish(value)) return std::nullopt;
  std::string key = accumulator.order ? collation.KeyOf(*accumulator.order, document) : collation.EncodeKey(*value);
  const Operator op = accumulator.op;
  if (op == Operator::kBottom || op == Operator::kBottomN || op == Operator::kMaxN) {
    for (char& c : key) c = static_cast<char>(~c);
  }
  return key;
}

Value RankingResult(const Accumulator& accumulator, std::vector<const GatheredRanking::Entry*> entries) {
  const Operator op = accumulator.op;
  if (op == Operator::kTop || op == Operator::kBottom) return entries.empty() ? Value() : entries.front()->value;
  if (op == Operator::kBottomN) std::ranges::stable_sort(entries, std::ranges::greater(), &GatheredRanking::Entry::key);
  document::ArrayBuilder array;
  for (const GatheredRanking::Entry* entry : entries) array.Add(entry->value);
  return {Type::kArray, array.Finish()};
}

absl::Status CheckJoinedArray(const Accumulator& accumulator, ValueView value) {
  if (value.type() == Type::kArray) return absl::OkStatus();
  return Invalid(ErrorKind::kWrongType, "field '", accumulator.field, "': ", accumulator.name,
                 " needs arrays, but got a value of type ", TypeName(value.type()));
}

AccumulatorState::AccumulatorState(const Accumulator& accumulator, int64_t n) {
  switch (accumulator.op) {
    case Operator::kSum:
    case Operator::kCount:
    case Operator::kAvg:
      return;
    case Operator::kStdDevPop:
    case Operator::kStdDevSamp:
      state_ = GatheredDeviation();
      return;
    case Operator::kMin:
    case Operator::kMax:
    case Operator::kFirst:
    case Operator::kLast:
      state_ = GatheredValue();
      return;
    case Operator::kPush:
    case Operator::kFirstN:
    case Operator::kLastN:
    case Operator::kMedian:
    case Operator::kPercentile:
    case Operator::kConcatArrays:
      state_ = std::make_unique<GatheredList>(n);
      return;
    case Operator::kCovariancePop:
    case Operator::kCovarianceSamp:
      state_ = std::make_unique<GatheredCovariance>();
      return;
    case Operator::kAddToSet:
    case Operator::kSetUnion:
      state_ = std::make_unique<GatheredSet>();
      return;
    case Operator::kMergeObjects:
      state_ = std::make_unique<GatheredObject>();
      return;
    case Operator::kMinN:
    case Operator::kMaxN:
    case Operator::kTop:
    case Operator::kTopN:
    case Operator::kBottom:
    case Operator::kBottomN:
      state_ = std::make_unique<GatheredRanking>(n);
      return;
  }
}

int64_t AccumulatorState::empty_bytes() const {
  const auto apart = [](const auto& state) -> size_t {
    if constexpr (requires { *state; }) return sizeof(*state);
    return 0;
  };
  return static_cast<int64_t>(sizeof(*this) + std::visit(apart, state_));
}

absl::Status AccumulatorState::Add(const Accumulator& accumulator, const std::optional<ValueView>& value,
                                   std::string_view document, document::Collation collation, int64_t* bytes) {
  document::WorkMeter::Check();
  switch (accumulator.op) {
    case Operator::kCount: {
      static const Value one = Value::Int32(1);
      AddToSum(one, bytes);
      break;
    }
    case Operator::kSum:
    case Operator::kAvg:
      if (value) AddToSum(*value, bytes);
      break;
    case Operator::kStdDevPop:
    case Operator::kStdDevSamp:
      if (value && value->IsNumber()) As<GatheredDeviation>().Add(document::expression::ToDouble(*value));
      break;
    case Operator::kFirst:
      if (!As<GatheredValue>().value()) As<GatheredValue>().Set(value.value_or(ValueView()), bytes);
      break;
    case Operator::kLast:
      As<GatheredValue>().Set(value.value_or(ValueView()), bytes);
      break;
    case Operator::kPush:
      if (value) Apart<GatheredList>().Append(*value, bytes);
      break;
    case Operator::kMedian:
    case Operator::kPercentile:
      if (value && value->IsNumber()) Apart<GatheredList>().Append(*value, bytes);
      break;
    case Operator::kFirstN:
      Apart<GatheredList>().AppendOfFirst(value.value_or(ValueView()), bytes);
      break;
    case Operator::kLastN:
      Apart<GatheredList>().AppendOfLast(value.value_or(ValueView()), bytes);
      break;
    case Operator::kConcatArrays:
    case Operator::kSetUnion:
      return value ? AddElements(accumulator, *value, collation, bytes) : absl::OkStatus();
    case Operator::kCovariancePop:
    case Operator::kCovarianceSamp:
      Apart<GatheredCovariance>().Add(value.value_or(ValueView()));
      break;
    case Operator::kAddToSet:
      if (value) Apart<GatheredSet>().Add(*value, collation, bytes);
      break;
    case Operator::kTop:
    case Operator::kTopN:
    case Operator::kBottom:
    case Operator::kBottomN:
    case Operator::kMinN:
    case Operator::kMaxN:
      if (std::optional<std::string> key = RankingKey(accumulator, value, document, collation))
        Apart<GatheredRanking>().Add(*std::move(key), value.value_or(ValueView()), bytes);
      break;
    case Operator::kMergeObjects:
      if (IsNullish(value)) break;
      if (value->type() != Type::kDocument) {
        return Mistaken({Flaw::kType, "", "$mergeObjects"}, "field '", accumulator.field,
                        "': $mergeObjects needs objects, but got a value of type ", TypeName(value->type()));
      }
      Apart<GatheredObject>().Add(value->AsDocument(), bytes);
      break;
    case Operator::kMin:
    case Operator::kMax:
      if (IsNullish(value)) break;
      if (IsBetter(accumulator.op, collation, *value, As<GatheredValue>())) As<GatheredValue>().Set(*value, bytes);
      break;
  }
  return absl::OkStatus();
}

void AccumulatorState::AddToSum(ValueView number, int64_t* bytes) {
  if (WholeSum* const whole = std::get_if<WholeSum>(&state_)) {
    if (const std::optional<WholeSum> one = WholeSum::OfNumber(number); one && whole->Add(*one)) return;
  }
  if (number.IsNumber()) WideSum(bytes).Add(number);
}

document::NumberSum& AccumulatorState::WideSum(int64_t* bytes) {
  if (const WholeSum* const whole = std::get_if<WholeSum>(&state_)) {
    state_ = std::make_unique<document::NumberSum>(whole->count == 0 ? document::NumberSum()
                                                                     : *document::NumberSum::FromState(Partial()));
    *bytes += static_cast<int64_t>(sizeof(document::NumberSum));
  }
  return Apart<document::NumberSum>();
}

Value AccumulatorState::SumResult(bool is_average) const {
  const auto result = [is_average](const auto& sum) { return is_average ? sum.Average() : sum.Total(); };
  const WholeSum* const whole = std::get_if<WholeSum>(&state_);
  return whole != nullptr ? result(*whole) : result(Apart<document::NumberSum>());
}

absl::Status AccumulatorState::AddElements(const Accumulator& accumulator, ValueView array,
                                           document::Collation collation, int64_t* bytes) {
  TERRANE_RETURN_IF_ERROR(CheckJoinedArray(accumulator, array));
  for (const document::Field& element : document::Fields(array.AsDocument())) {
    if (accumulator.op == Operator::kSetUnion) {
      Apart<GatheredSet>().Add(element.value, collation, bytes);
    } else {
      Apart<GatheredList>().Append(element.value, bytes);
    }
  }
  return absl::OkStatus();
}

Value AccumulatorState::Result(const Accumulator& accumulator) const {
  switch (accumulator.op) {
    case Operator::kSum:
    case Operator::kCount:
    case Operator::kAvg:
      return SumResult(accumulator.op == Operator::kAvg);
    case Operator::kStdDevPop:
    case Operator::kStdDevSamp:
      return std::get<GatheredDeviation>(state_).Result(accumulator.op == Operator::kStdDevSamp);
    case Operator::kMin:
    case Operator::kMax:
    case Operator::kFirst:
    case Operator::kLast:
      return Value(std::get<GatheredValue>(state_).value().value_or(ValueView()));
    case Operator::kPush:
    case Operator::kFirstN:
    case Operator::kLastN:
    case Operator::kConcatArrays:
      return Apart<GatheredList>().Result();
    case Operator::kCovariancePop:
    case Operator::kCovarianceSamp:
      return Apart<GatheredCovariance>().Result(accumulator.op == Operator::kCovarianceSamp);
    case Operator::kMedian:
    case Operator::kPercentile:
      return PercentileResult(accumulator, Apart<GatheredList>());
    case Operator::kAddToSet:
    case Operator::kSetUnion:
      return Apart<GatheredSet>().Result();
    case Operator::kMergeObjects:
      return Apart<GatheredObject>().Result();
    default:
      return RankingResult(accumulator, Apart<GatheredRanking>().Sorted());
  }
}

}  // namespace terrane::query
