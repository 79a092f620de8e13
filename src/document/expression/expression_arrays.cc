// Operators on arrays.
#include <algorithm>

#include "document/expression/expression_functions.h"

namespace terrane::document::expression {
namespace {

std::vector<ValueView> ElementsOf(ValueView array) {
  std::vector<ValueView> elements;
  for (const Field& element : Fields(array.AsDocument())) elements.push_back(element.value);
  return elements;
}

// nullopt: the operand is an array. Otherwise the result: null or an error.
std::optional<Result> UnlessArray(const Call& call, size_t i) {
  if (IsNullish(call[i])) return Call::Null();
  if (!IsArray(call[i])) return call.Wrong("needs an array, not a value of type ", TypeText(call[i]));
  return std::nullopt;
}

// For operators that also refuse null.
absl::Status NeedArray(const Call& call, const Operand& value) {
  if (IsArray(value)) return absl::OkStatus();
  return call.Wrong("needs an array, not a value of type ", TypeText(value));
}

absl::StatusOr<int64_t> WholeNumber(const Call& call, const Operand& value, std::string_view what) {
  const std::optional<int64_t> number = value ? value->ToInt64() : std::nullopt;
  const bool fits =
      number && *number >= std::numeric_limits<int32_t>::min() && *number <= std::numeric_limits<int32_t>::max();
  if (!fits) return call.Wrong("needs a whole number of 32 bits as ", what);
  return *number;
}

Result WriteArray(const Call& call, std::span<const ValueView> elements) {
  ContainerWriter out(call, Type::kArray);
  for (const ValueView element : elements) out.Add(element);
  return out.Finish();
}

Result ElementAt(const Call& call, int64_t index) {
  if (index < 0) {
    const std::vector<ValueView> elements = ElementsOf(*call[0]);
    index += static_cast<int64_t>(elements.size());
    return index < 0 ? Call::Missing() : Result(elements[static_cast<size_t>(index)]);
  }
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (index-- == 0) return element.value;
  }
  return Call::Missing();
}

// For the operators with {n: .., input: ..}.
struct Some {
  size_t n;
  std::vector<ValueView> elements;
};
absl::StatusOr<Some> ReadSome(const Call& call) {
  const std::optional<int64_t> n = call[0] ? call[0]->ToInt64() : std::nullopt;
  if (!n || *n < 1) return call.Wrong("needs a whole number from 1 on as n");
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[1]));
  return Some{.n = static_cast<size_t>(*n), .elements = ElementsOf(*call[1])};
}

Result Extremes(const Call& call, bool greatest) {
  TERRANE_ASSIGN_OR_RETURN(Some some, ReadSome(call));
  std::erase_if(some.elements, [](ValueView element) { return IsNullish(element); });
  const size_t n = std::min(some.n, some.elements.size());
  std::ranges::partial_sort(some.elements, some.elements.begin() + static_cast<int64_t>(n),
                            [&call, greatest](ValueView a, ValueView b) {
                              const int order = call.Compare(a, b);
                              return greatest ? order > 0 : order < 0;
                            });
  return WriteArray(call, std::span(some.elements).first(n));
}

// A part of the order of $sortArray.
struct SortField {
  std::string_view path;  // empty: the element itself
  bool descending;
};

absl::StatusOr<bool> IsDescending(const Call& call, const Operand& direction) {
  const int64_t number = direction ? direction->ToInt64().value_or(0) : 0;
  if (number != 1 && number != -1) return call.Wrong("needs 1 or -1 as a direction in sortBy");
  return number == -1;
}

absl::StatusOr<std::vector<SortField>> ReadSortFields(const Call& call) {
  std::vector<SortField> fields;
  if (!IsDocument(call[1])) {
    TERRANE_ASSIGN_OR_RETURN(const bool descending, IsDescending(call, call[1]));
    fields.push_back({.path = "", .descending = descending});
    return fields;
  }
  for (const Field& field : Fields(call[1]->AsDocument())) {
    if (field.name.empty()) return call.Wrong("needs names of fields in sortBy");
    TERRANE_ASSIGN_OR_RETURN(const bool descending, IsDescending(call, field.value));
    fields.push_back({.path = field.name, .descending = descending});
  }
  if (fields.empty()) return call.Wrong("needs at least one field in sortBy");
  return fields;
}

// A missing field counts as null.
ValueView SortKey(ValueView element, std::string_view path) {
  if (path.empty()) return element;
  if (element.type() != Type::kDocument) return {};
  return FindField(element.AsDocument(), path).value_or(ValueView());
}

}  // namespace

Result ArrayElemAt(const Call& call) {
  if (IsNullish(call[1])) return Call::Null();
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  TERRANE_ASSIGN_OR_RETURN(const int64_t index, WholeNumber(call, call[1], "the index"));
  return ElementAt(call, index);
}

Result First(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  return ElementAt(call, 0);
}
Result Last(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  return ElementAt(call, -1);
}

Result Size(const Call& call) {
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[0]));
  int64_t size = 0;
  for ([[maybe_unused]] const Field& element : Fields(call[0]->AsDocument())) ++size;
  return call.IntOrLong(size);
}

Result In(const Call& call) {
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[1]));
  for (const Field& element : Fields(call[1]->AsDocument())) {
    if (call.Compare(call[0], element.value) == 0) return Call::Bool(true);
  }
  return Call::Bool(false);
}

Result IsArrayValue(const Call& call) {
  return Call::Bool(IsArray(call[0]));
}

Result ConcatArrays(const Call& call) {
  for (size_t i = 0; i < call.size(); ++i) {
    if (std::optional<Result> other = UnlessArray(call, i)) return *std::move(other);
  }
  ContainerWriter out(call, Type::kArray);
  for (const Operand& array : call.operands()) {
    for (const Field& element : Fields(array->AsDocument())) {
      out.Add(element.value);
      if (!out.ok()) break;
    }
  }
  return out.Finish();
}

Result Slice(const Call& call) {
  if (std::ranges::any_of(call.operands(), IsNullish)) return Call::Null();
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[0]));
  const std::vector<ValueView> elements = ElementsOf(*call[0]);
  const auto size = static_cast<int64_t>(elements.size());
  TERRANE_ASSIGN_OR_RETURN(const int64_t first,
                           WholeNumber(call, call[1], call.size() == 2 ? "the count" : "the start"));
  // With two operands, the second one is the count: the first ones, or the last ones if it is negative.
  int64_t begin = std::clamp(first < 0 ? size + first : first, int64_t{0}, size);
  int64_t count = size;
  if (call.size() == 3) {
    TERRANE_ASSIGN_OR_RETURN(count, WholeNumber(call, call[2], "the count"));
    if (count < 1) return call.Wrong("needs a positive count after the start");
  } else if (first >= 0) {
    begin = 0;
    count = first;
  }
  count = std::min(count, size - begin);
  return WriteArray(call, std::span(elements).subspan(static_cast<size_t>(begin), static_cast<size_t>(count)));
}

Result ReverseArray(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  std::vector<ValueView> elements = ElementsOf(*call[0]);
  std::ranges::reverse(elements);
  return WriteArray(call, elements);
}

Result Range(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(int64_t at, WholeNumber(call, call[0], "the start"));
  TERRANE_ASSIGN_OR_RETURN(const int64_t end, WholeNumber(call, call[1], "the end"));
  int64_t step = 1;
  if (call.size() > 2) {
    TERRANE_ASSIGN_OR_RETURN(step, WholeNumber(call, call[2], "the step"));
  }
  if (step == 0) return call.Wrong("needs a step other than 0");
  ContainerWriter out(call, Type::kArray);
  for (; out.ok() && (step > 0 ? at < end : at > end); at += step) {
    const int32_t number = static_cast<int32_t>(at);
    out.Add(ValueView(Type::kInt32, {reinterpret_cast<const char*>(&number), sizeof(number)}));
  }
  return out.Finish();
}

Result IndexOfArray(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  int64_t begin = 0;
  int64_t end = std::numeric_limits<int64_t>::max();
  if (call.size() > 2) {
    TERRANE_ASSIGN_OR_RETURN(begin, WholeNumber(call, call[2], "the start"));
  }
  if (call.size() > 3) {
    TERRANE_ASSIGN_OR_RETURN(end, WholeNumber(call, call[3], "the end"));
  }
  if (begin < 0 || end < 0) return call.Wrong("needs a start and an end from 0 on");
  int64_t index = 0;
  for (const Field& element : Fields(call[0]->AsDocument())) {
    if (index >= end) break;
    if (index >= begin && call.Compare(call[1], element.value) == 0) return call.IntOrLong(index);
    ++index;
  }
  return call.Int32(-1);
}

Result Zip(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  const bool longest = call.Has(1) && IsTrue(call[1]);
  if (call.Has(1) && (!call[1] || call[1]->type() != Type::kBool)) {
    return call.Wrong("needs true or false as useLongestLength");
  }
  std::vector<std::vector<ValueView>> inputs;
  size_t rows = 0;
  for (const Field& input : Fields(call[0]->AsDocument())) {
    if (IsNullish(input.value)) return Call::Null();
    TERRANE_RETURN_IF_ERROR(NeedArray(call, input.value));
    const size_t size = inputs.emplace_back(ElementsOf(input.value)).size();
    rows = inputs.size() == 1 ? size : longest ? std::max(rows, size) : std::min(rows, size);
  }
  if (inputs.empty()) return call.Wrong("needs at least one array in inputs");
  std::vector<ValueView> defaults(inputs.size());
  if (!IsNullish(call[2])) {
    if (!longest) return call.Wrong("takes defaults only with useLongestLength");
    TERRANE_RETURN_IF_ERROR(NeedArray(call, call[2]));
    defaults = ElementsOf(*call[2]);
    if (defaults.size() != inputs.size()) return call.Wrong("needs as many defaults as inputs");
  }
  ContainerWriter out(call, Type::kArray);
  for (size_t row = 0; row < rows && out.ok(); ++row) {
    const ExpressionMemory::Mark mark = call.evaluation()->memory().mark();
    ContainerWriter one(call, Type::kArray);
    for (size_t i = 0; i < inputs.size(); ++i) one.Add(row < inputs[i].size() ? inputs[i][row] : defaults[i]);
    TERRANE_ASSIGN_OR_RETURN(const Operand finished, one.Finish());
    out.Add(finished);
    call.evaluation()->memory().Free(mark);
  }
  return out.Finish();
}

Result SortArray(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  TERRANE_ASSIGN_OR_RETURN(const std::vector<SortField> fields, ReadSortFields(call));
  std::vector<ValueView> elements = ElementsOf(*call[0]);
  std::ranges::stable_sort(elements, [&call, &fields](ValueView a, ValueView b) {
    for (const SortField& field : fields) {
      const int order = call.Compare(SortKey(a, field.path), SortKey(b, field.path));
      if (order != 0) return field.descending ? order > 0 : order < 0;
    }
    return false;
  });
  return WriteArray(call, elements);
}

Result FirstN(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const Some some, ReadSome(call));
  return WriteArray(call, std::span(some.elements).first(std::min(some.n, some.elements.size())));
}
Result LastN(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const Some some, ReadSome(call));
  return WriteArray(call, std::span(some.elements).last(std::min(some.n, some.elements.size())));
}
Result MaxN(const Call& call) {
  return Extremes(call, true);
}
Result MinN(const Call& call) {
  return Extremes(call, false);
}

}  // namespace terrane::document::expression
