// Partial results of accumulators, as they travel from the shards to where they are merged.
#include <string>
#include <utility>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/pipeline/accumulator_state.h"

namespace terrane::query {
namespace {

using document::ArrayBuilder;
using document::Builder;
using document::Field;
using document::Fields;
using document::FindDirect;
using document::Type;
using document::Value;
using document::ValueView;

Value FinishPartial(const Builder& builder) {
  return {Type::kDocument, builder.Finish()};
}

// The field if it is there and has this type.
std::optional<ValueView> FindTyped(std::string_view bson, std::string_view name, Type type) {
  const std::optional<ValueView> value = FindDirect(bson, name);
  return value && value->type() == type ? value : std::nullopt;
}

Value WritePartial(const std::unique_ptr<document::NumberSum>& state) {
  return state->State();
}

Value WritePartial(const GatheredDeviation& state) {
  return FinishPartial(Builder().Append("c", state.count).Append("m", state.mean).Append("s", state.squares));
}

Value WritePartial(const std::unique_ptr<GatheredList>& state) {
  return state->Result();
}

Value WritePartial(const std::unique_ptr<GatheredSet>& state) {
  return state->Result();
}

Value WritePartial(const std::unique_ptr<GatheredObject>& state) {
  return state->Result();
}

Value WritePartial(const std::unique_ptr<GatheredRanking>& state) {
  ArrayBuilder out;
  for (const GatheredRanking::Entry* entry : state->Sorted()) {
    out.Add(FinishPartial(Builder().Append("k", Value::Binary(entry->key)).Append("v", entry->value)));
  }
  return {Type::kArray, out.Finish()};
}

Value WritePartial(const std::unique_ptr<GatheredCovariance>& state) {
  return state->State();
}

template <typename State>
Type AppendPartialOf(const State& state, std::string* out) {
  const Value partial = WritePartial(state);
  out->append(partial.view().bytes());
  return partial.type();
}

// The usual states need no allocation.
Type AppendPartialOf(const WholeSum& state, std::string* out) {
  state.AppendState(out);
  return Type::kDocument;
}

Type AppendPartialOf(const GatheredValue& state, std::string* out) {
  const size_t start = document::OpenDocument(out);
  if (const std::optional<ValueView> value = state.value()) {
    document::AppendElementHead(static_cast<uint8_t>(value->type()), "v", out);
    out->append(value->bytes());
  }
  document::CloseDocument(start, out);
  return Type::kDocument;
}

bool ReadDeviation(std::string_view bson, GatheredDeviation* state) {
  const std::optional<ValueView> count = FindTyped(bson, "c", Type::kInt64);
  const std::optional<ValueView> mean = FindTyped(bson, "m", Type::kDouble);
  const std::optional<ValueView> squares = FindTyped(bson, "s", Type::kDouble);
  if (!count || !mean || !squares) return false;
  state->Merge({.count = count->AsInt64(), .mean = mean->AsDouble(), .squares = squares->AsDouble()});
  return true;
}

bool ReadRanking(std::string_view array, GatheredRanking* state, int64_t* bytes) {
  for (const Field& entry : Fields(array)) {
    if (entry.value.type() != Type::kDocument) return false;
    const std::optional<ValueView> key = FindTyped(entry.value.AsDocument(), "k", Type::kBinary);
    const std::optional<ValueView> value = FindDirect(entry.value.AsDocument(), "v");
    if (!key || !value) return false;
    state->Add(std::string(key->AsBinary()), *value, bytes);
  }
  return true;
}

}  // namespace

Type AccumulatorState::AppendPartial(std::string* out) const {
  return std::visit([out](const auto& state) { return AppendPartialOf(state, out); }, state_);
}

Value AccumulatorState::Partial() const {
  std::string bytes;
  const Type type = AppendPartial(&bytes);
  return {type, std::move(bytes)};
}

bool AccumulatorState::MergeSum(ValueView partial, int64_t* bytes) {
  if (WholeSum* const whole = std::get_if<WholeSum>(&state_)) {
    if (const std::optional<WholeSum> other = WholeSum::OfState(partial); other && whole->Add(*other)) return true;
  }
  const std::optional<document::NumberSum> sum = document::NumberSum::FromState(partial);
  if (sum) WideSum(bytes).Merge(*sum);
  return sum.has_value();
}

absl::Status AccumulatorState::Merge(const Accumulator& accumulator, ValueView partial, document::Collation collation,
                                     int64_t* bytes) {
  const bool is_array = std::holds_alternative<std::unique_ptr<GatheredList>>(state_) ||
                        std::holds_alternative<std::unique_ptr<GatheredSet>>(state_) ||
                        std::holds_alternative<std::unique_ptr<GatheredRanking>>(state_);
  bool valid = partial.type() == (is_array ? Type::kArray : Type::kDocument);
  if (valid && (std::holds_alternative<WholeSum>(state_) ||
                std::holds_alternative<std::unique_ptr<document::NumberSum>>(state_))) {
    valid = MergeSum(partial, bytes);
  } else if (valid && std::holds_alternative<GatheredDeviation>(state_)) {
    valid = ReadDeviation(partial.AsDocument(), &As<GatheredDeviation>());
  } else if (valid && std::holds_alternative<std::unique_ptr<GatheredRanking>>(state_)) {
    valid = ReadRanking(partial.AsDocument(), &Apart<GatheredRanking>(), bytes);
  } else if (valid && std::holds_alternative<std::unique_ptr<GatheredCovariance>>(state_)) {
    valid = Apart<GatheredCovariance>().MergeState(partial.AsDocument());
  } else if (valid && std::holds_alternative<GatheredValue>(state_)) {
    const std::optional<ValueView> value = FindDirect(partial.AsDocument(), "v");
    return value ? Add(accumulator, value, "", collation, bytes) : absl::OkStatus();
  } else if (valid && is_array && !accumulator.JoinsArrays()) {
    for (const Field& element : Fields(partial.AsDocument())) {
      TERRANE_RETURN_IF_ERROR(Add(accumulator, element.value, "", collation, bytes));
    }
  } else if (valid) {
    return Add(accumulator, partial, "", collation, bytes);
  }
  if (valid) return absl::OkStatus();
  return DataLoss("field '", accumulator.field, "': a partial result of ", accumulator.name, " is damaged");
}

}  // namespace terrane::query
