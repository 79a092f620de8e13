#include "query/accumulator_state.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "common/error_kind.h"
#include "common/status.h"
#include "document/builder.h"
#include "document/expression/percentile.h"
#include "document/key_encoding.h"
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

double NumberOf(ValueView number) {
  if (number.type() == Type::kDouble) return number.AsDouble();
  if (number.type() != Type::kDecimal128) return static_cast<double>(number.AsInt64());
  return std::strtod(DecimalToString(number.AsDecimal128()).c_str(), nullptr);
}

// The documents with the least keys are kept. $bottom wants the last ones, so it inverts the keys.
std::string RankingKey(const Accumulator& accumulator, document::Collation collation, std::string_view document) {
  std::string key = collation.KeyOf(*accumulator.order, document);
  if (accumulator.op == Operator::kBottom || accumulator.op == Operator::kBottomN) {
    for (char& c : key) c = static_cast<char>(~c);
  }
  return key;
}

// The same for $minN and $maxN.
std::string ValueKey(Operator op, ValueView value) {
  std::string key;
  if (op == Operator::kMinN) {
    document::AppendKey(value, &key);
  } else {
    document::AppendKeyDescending(value, &key);
  }
  return key;
}

bool IsBetter(Operator op, document::Collation collation, ValueView value, const GatheredValue& best) {
  if (!best.value) return true;
  const int order = collation.Compare(value, *best.value);
  return op == Operator::kMin ? order < 0 : order > 0;
}

Value RankingResult(Operator op, const GatheredRanking& ranking) {
  std::vector<GatheredRanking::Entry> entries = ranking.Sorted();
  if (op == Operator::kTop || op == Operator::kBottom) return entries.empty() ? Value() : entries.front().value;
  if (op == Operator::kBottomN) {
    std::ranges::stable_sort(entries, std::ranges::greater(), &GatheredRanking::Entry::key);
  }
  document::ArrayBuilder array;
  for (const GatheredRanking::Entry& entry : entries) array.Add(entry.value);
  return Value(Type::kArray, array.Finish());
}

Value PercentileResult(const Accumulator& accumulator, const GatheredList& list) {
  std::vector<double> numbers;
  numbers.reserve(list.values.size());
  for (const Value& value : list.values) numbers.push_back(NumberOf(value));
  return document::Percentiles(std::move(numbers), accumulator.fractions, accumulator.op == Operator::kPercentile);
}

}  // namespace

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

absl::Status AccumulatorState::Add(const Accumulator& accumulator, std::optional<ValueView> value,
                                   std::string_view document, document::Collation collation, int64_t* bytes) {
  document::WorkMeter::Check();
  switch (accumulator.op) {
    case Operator::kCount: {
      static const Value one = Value::Int32(1);
      As<document::NumberSum>().Add(one);
      break;
    }
    case Operator::kSum:
    case Operator::kAvg:
      if (value && value->IsNumber()) As<document::NumberSum>().Add(*value);
      break;
    case Operator::kStdDevPop:
    case Operator::kStdDevSamp:
      if (value && value->IsNumber()) As<GatheredDeviation>().Add(NumberOf(*value));
      break;
    case Operator::kFirst:
      if (!As<GatheredValue>().value) As<GatheredValue>().Set(value.value_or(ValueView()), bytes);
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
      if (value) Apart<GatheredSet>().Add(collation.EncodeKey(*value), *value, bytes);
      break;
    case Operator::kTop:
    case Operator::kTopN:
    case Operator::kBottom:
    case Operator::kBottomN:
      Apart<GatheredRanking>().Add(RankingKey(accumulator, collation, document), value.value_or(ValueView()), bytes);
      break;
    case Operator::kMergeObjects:
      if (IsNullish(value)) break;
      if (value->type() != Type::kDocument) {
        return InvalidArgument("field '", accumulator.field, "': $mergeObjects needs objects, but got a value of type ",
                               TypeName(value->type()));
      }
      Apart<GatheredObject>().Add(value->AsDocument(), bytes);
      break;
    case Operator::kMin:
    case Operator::kMax:
      if (IsNullish(value)) break;
      if (IsBetter(accumulator.op, collation, *value, As<GatheredValue>())) As<GatheredValue>().Set(*value, bytes);
      break;
    case Operator::kMinN:
    case Operator::kMaxN:
      if (IsNullish(value)) break;
      Apart<GatheredRanking>().Add(ValueKey(accumulator.op, collation.Fold(*value)), *value, bytes);
      break;
  }
  return absl::OkStatus();
}

absl::Status AccumulatorState::AddElements(const Accumulator& accumulator, ValueView array,
                                           document::Collation collation, int64_t* bytes) {
  if (array.type() != Type::kArray) {
    return Invalid(ErrorKind::kWrongType, "field '", accumulator.field, "': ", accumulator.name,
                   " needs arrays, but got a value of type ", TypeName(array.type()));
  }
  for (const document::Field& element : document::Fields(array.AsDocument())) {
    if (accumulator.op == Operator::kSetUnion) {
      Apart<GatheredSet>().Add(collation.EncodeKey(element.value), element.value, bytes);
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
      return std::get<document::NumberSum>(state_).Total();
    case Operator::kAvg:
      return std::get<document::NumberSum>(state_).Average();
    case Operator::kStdDevPop:
    case Operator::kStdDevSamp:
      return std::get<GatheredDeviation>(state_).Result(accumulator.op == Operator::kStdDevSamp);
    case Operator::kMin:
    case Operator::kMax:
    case Operator::kFirst:
    case Operator::kLast:
      return std::get<GatheredValue>(state_).value.value_or(Value());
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
      return RankingResult(accumulator.op, Apart<GatheredRanking>());
  }
}

}  // namespace terrane::query
