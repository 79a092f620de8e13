#include "document/pipeline/whole_sum.h"

#include <array>
#include <cstddef>
#include <cstring>
#include <string_view>

#include "document/bytes.h"

namespace terrane::query {
namespace {

using document::Type;
using document::Value;

// {n: count, t: type, h: high half, l: low half} with zeros, and where its numbers are.
using StateOfSum = std::array<char, 45>;
constexpr StateOfSum kEmptyStateOfSum = std::to_array(
    "\x2d\0\0\0"
    "\x12n\0\0\0\0\0\0\0\0\0"
    "\x10t\0\0\0\0\0"
    "\x12h\0\0\0\0\0\0\0\0\0"
    "\x12l\0\0\0\0\0\0\0\0\0");
constexpr size_t kCountInState = 7;
constexpr size_t kTypeInState = 18;
constexpr size_t kHighInState = 25;
constexpr size_t kLowInState = 36;

StateOfSum StateOf(const WholeSum& whole) {
  StateOfSum state = kEmptyStateOfSum;
  const int64_t high = whole.sum < 0 ? -1 : 0;
  std::memcpy(&state[kCountInState], &whole.count, sizeof(whole.count));
  state[kTypeInState] = static_cast<char>(whole.is_long ? Type::kInt64 : Type::kInt32);
  std::memcpy(&state[kHighInState], &high, sizeof(high));
  std::memcpy(&state[kLowInState], &whole.sum, sizeof(whole.sum));
  return state;
}

}  // namespace

std::optional<WholeSum> WholeSum::OfState(document::ValueView state) {
  const std::string_view bytes = state.bytes();
  const WholeSum whole{.sum = document::LoadLittle<int64_t>(bytes, kLowInState),
                       .count = document::LoadLittle<int64_t>(bytes, kCountInState),
                       .is_long = document::LoadLittle<Type>(bytes, kTypeInState) == Type::kInt64};
  const StateOfSum expected = StateOf(whole);
  return bytes == std::string_view(expected.data(), expected.size()) ? std::optional(whole) : std::nullopt;
}

Value WholeSum::Total() const {
  return is_long || sum < INT32_MIN || sum > INT32_MAX ? Value::Int64(sum) : Value::Int32(static_cast<int32_t>(sum));
}

Value WholeSum::Average() const {
  return count == 0 ? Value() : Value::Double(static_cast<double>(sum) / static_cast<double>(count));
}

void WholeSum::AppendState(std::string* out) const {
  const StateOfSum state = StateOf(*this);
  out->append(state.data(), state.size());
}

}  // namespace terrane::query
