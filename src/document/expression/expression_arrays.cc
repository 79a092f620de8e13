// Operators on arrays.
#include <algorithm>
#include <iterator>
#include <numeric>

#include "document/expression/container_tables.h"
#include "document/expression/expression_functions.h"
#include "document/expression/plain_numbers.h"

namespace terrane::document::expression {
namespace {

std::vector<ValueView> ElementsOf(ValueView array) {
  std::vector<ValueView> elements;
  constexpr size_t kBytesOfANumber = 12, kMostReserved = 1024;
  elements.reserve(std::min(array.bytes().size() / kBytesOfANumber, kMostReserved));
  for (const Field& element : Fields(array.AsDocument()))
    elements.emplace_back(element.value.type(), element.value.bytes());
  return elements;
}

// nullopt: the operand is an array. Otherwise the result: null or an error.
std::optional<Result> UnlessArray(const Call& call, size_t i) {
  if (IsNullish(call[i])) return Call::Null();
  if (!IsArray(call[i])) return call.Needs("an array", call[i]);
  return std::nullopt;
}

// For operators that also refuse null.
absl::Status NeedArray(const Call& call, const Operand& value) {
  if (IsArray(value)) return absl::OkStatus();
  return call.Needs("an array", value);
}

absl::StatusOr<int64_t> WholeNumber(const Call& call, const Operand& value, std::string_view what) {
  const std::optional<int64_t> number = value ? WholeValueOf(*value) : std::nullopt;
  const bool fits =
      number && *number >= std::numeric_limits<int32_t>::min() && *number <= std::numeric_limits<int32_t>::max();
  if (!fits)
    return call.Flawed(IsNumber(value) ? Flaw::kNotWhole : Flaw::kType, value, "needs a whole number of 32 bits as ",
                       what);
  return *number;
}

Result WriteArray(const Call& call, std::span<const ValueView> elements) {
  ContainerWriter out(call, Type::kArray);
  for (const ValueView element : elements) out.AddPart(element);
  return out.Finish();
}

// Up to `count` elements from an index on.
Result WriteSlice(const Call& call, std::string_view array, int64_t begin, int64_t count) {
  ContainerWriter out(call, Type::kArray);
  for (auto element = ElementsFromIndex(array, begin, call.evaluation());
       element != std::default_sentinel && out.size() < count && out.ok(); ++element) {
    out.AddPart(element->value);
  }
  return out.Finish();
}

// Where the last elements begin.
int64_t IndexOfLast(const Call& call, std::string_view array, int64_t count) {
  return std::max(CountOf(array, call.evaluation()) - count, int64_t{0});
}

Result ElementAt(const Call& call, int64_t index) {
  const std::string_view array = call[0]->AsDocument();
  if (index < 0) index += CountOf(array, call.evaluation());
  if (index < 0) return Call::Missing();
  const auto element = ElementsFromIndex(array, index, call.evaluation());
  return element == std::default_sentinel ? Call::Missing() : Result(element->value);
}

// For the operators with {n: .., input: ..}. Returns n.
absl::StatusOr<int64_t> ReadSome(const Call& call) {
  const std::optional<int64_t> n = call[0] ? WholeValueOf(*call[0]) : std::nullopt;
  if (!n || *n < 1) return call.Flawed(FlawOfNumber(call[0]), call[0], "needs a whole number from 1 on as n");
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[1]));
  return *n;
}

Result Extremes(const Call& call, bool greatest) {
  TERRANE_ASSIGN_OR_RETURN(const int64_t wanted, ReadSome(call));
  std::vector<ValueView> elements = ElementsOf(*call[1]);
  std::erase_if(elements, [](ValueView element) { return IsNullish(element); });
  const auto end = elements.begin() + std::min<int64_t>(wanted, std::ssize(elements));
  const auto comes_before = [&call, greatest](ValueView a, ValueView b) {
    const std::optional<int> of_numbers = OrderOfPlainNumbers(a, b);
    const int order = of_numbers ? *of_numbers : call.evaluation()->Compare(a, b);
    return order == 0 ? a.bytes().data() < b.bytes().data() : (order > 0) == greatest;
  };
  std::ranges::nth_element(elements, end, comes_before);
  std::sort(elements.begin(), end, comes_before);
  return WriteArray(call, {elements.begin(), end});
}

// A part of the order of $sortArray.
struct SortField {
  std::string_view path;  // empty: the element itself
  bool descending;
};

absl::StatusOr<bool> IsDescending(const Call& call, const Operand& direction) {
  const int64_t number = direction ? direction->ToInt64().value_or(0) : 0;
  if (number != 1 && number != -1)
    return call.Flawed(FlawOfNumber(direction), direction, "needs 1 or -1 as a direction in sortBy");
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

// A missing field counts as null. In an array, the path can name a position.
ValueView SortKey(ValueView element, std::string_view path) {
  if (path.empty()) return element;
  if (element.type() != Type::kDocument) return {};
  while (element.IsContainer()) {
    const size_t dot = path.find('.');
    element = FindDirect(element.AsDocument(), path.substr(0, dot)).value_or(ValueView());
    if (dot == std::string_view::npos) return element;
    path.remove_prefix(dot + 1);
  }
  return {};
}

// A missing value equals undefined. -1: it is not there.
int64_t IndexIn(const Call& call, ValueView array, const Operand& value, int64_t begin, int64_t end) {
  const ValueView wanted = value.value_or(ValueView(Type::kUndefined, ""));
  return IndexOfValue(array.AsDocument(), wanted, begin, end, call.evaluation()).value_or(-1);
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
  return call.IntOrLong(CountOf(call[0]->AsDocument(), call.evaluation()));
}

Result In(const Call& call) {
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[1]));
  return Call::Bool(IndexIn(call, *call[1], call[0], 0, std::numeric_limits<int64_t>::max()) >= 0);
}

Result IsArrayValue(const Call& call) {
  return Call::Bool(IsArray(call[0]));
}

Result ConcatArrays(const Call& call) {
  for (size_t i = 0; i < call.size(); ++i) {
    if (std::optional<Result> other = UnlessArray(call, i)) return *std::move(other);
  }
  ContainerWriter out(call, Type::kArray);
  if (call.size() == 0) return out.Finish();
  const std::span<const Operand> others = call.operands().subspan(1);
  size_t more = 0;
  for (const Operand& array : others) more += array->bytes().size();
  out.BeginWith(call[0]->AsDocument(), more + more / 4);  // the indexes get longer
  for (const Operand& array : others) {
    for (const Field& element : Fields(array->AsDocument())) {
      out.AddPart(element.value);
      if (!out.ok()) return out.status();
    }
  }
  return out.Finish();
}

Result Slice(const Call& call) {
  if (std::ranges::any_of(call.operands(), IsNullish)) return Call::Null();
  TERRANE_RETURN_IF_ERROR(NeedArray(call, call[0]));
  const std::string_view array = call[0]->AsDocument();
  TERRANE_ASSIGN_OR_RETURN(const int64_t first,
                           WholeNumber(call, call[1], call.size() == 2 ? "the count" : "the start"));
  const int64_t begin = first < 0 ? IndexOfLast(call, array, -first) : first;
  // With two operands, the second one is the count: the first ones, or the last ones if it is negative.
  if (call.size() == 2) return first < 0 ? WriteSlice(call, array, begin, -first) : WriteSlice(call, array, 0, first);
  TERRANE_ASSIGN_OR_RETURN(const int64_t count, WholeNumber(call, call[2], "the count"));
  if (count < 1) return call.Flawed(Flaw::kValue, {}, "needs a positive count after the start");
  return WriteSlice(call, array, begin, count);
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
  if (step == 0) return call.Flawed(Flaw::kValue, {}, "needs a step other than 0");
  constexpr int64_t kLeastBytesOfInt = 7;
  if ((end - at) / step * kLeastBytesOfInt > static_cast<int64_t>(call.room())) return call.TooLarge();
  ContainerWriter out(call, Type::kArray);
  for (; out.ok() && (step > 0 ? at < end : at > end); at += step) {
    const int32_t number = static_cast<int32_t>(at);
    out.AddPart(ValueView(Type::kInt32, {reinterpret_cast<const char*>(&number), sizeof(number)}));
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
  if (begin < 0 || end < 0) return call.Flawed(Flaw::kValue, {}, "needs a start and an end from 0 on");
  return call.IntOrLong(IndexIn(call, *call[0], call[1], begin, end));
}

Result Zip(const Call& call) {
  if (std::optional<Result> other = UnlessArray(call, 0)) return *std::move(other);
  const bool longest = call.Has(1) && IsTrue(call[1]);
  if (call.Has(1) && (!call[1] || call[1]->type() != Type::kBool)) {
    return call.Flawed(Flaw::kType, call[1], "needs true or false as useLongestLength");
  }
  std::vector<std::vector<ValueView>> inputs;
  size_t rows = 0;
  for (const Field& input : Fields(call[0]->AsDocument())) {
    if (IsNullish(input.value)) return Call::Null();
    TERRANE_RETURN_IF_ERROR(NeedArray(call, input.value));
    const size_t size = inputs.emplace_back(ElementsOf(input.value)).size();
    rows = inputs.size() == 1 ? size : longest ? std::max(rows, size) : std::min(rows, size);
  }
  if (inputs.empty()) return call.Flawed(Flaw::kValue, call[0], "needs at least one array in inputs");
  std::vector<ValueView> defaults(inputs.size());
  if (!IsNullish(call[2])) {
    if (!longest) return call.Flawed(Flaw::kConflict, {}, "takes defaults only with useLongestLength");
    TERRANE_RETURN_IF_ERROR(NeedArray(call, call[2]));
    defaults = ElementsOf(*call[2]);
    if (defaults.size() != inputs.size()) return call.Flawed(Flaw::kValue, call[2], "needs as many defaults as inputs");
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
  const std::vector<ValueView> elements = ElementsOf(*call[0]);
  const Collation collation = call.evaluation()->collation();
  std::vector<ValueView> keys;  // of each element, for each field
  std::vector<Value> folded;
  if (!collation.is_simple()) folded.reserve(elements.size() * fields.size());
  for (const ValueView element : elements) {
    for (const SortField& field : fields) {
      WorkMeter::Check();
      const ValueView key = SortKey(element, field.path);
      keys.push_back(collation.Affects(key) ? folded.emplace_back(collation.Fold(key)).view() : key);
    }
  }
  std::vector<size_t> order(elements.size());
  std::iota(order.begin(), order.end(), size_t{0});
  std::ranges::stable_sort(order, [&](size_t a, size_t b) {
    for (size_t i = 0; i < fields.size(); ++i) {
      const ValueView left = keys[a * fields.size() + i], right = keys[b * fields.size() + i];
      // The evaluation notes whether a collation would have mattered.
      const int sign = collation.is_simple() ? call.evaluation()->Compare(left, right) : CompareQuickly(left, right);
      if (sign != 0) return fields[i].descending ? sign > 0 : sign < 0;
    }
    return false;
  });
  ContainerWriter out(call, Type::kArray);
  for (const size_t i : order) out.AddPart(elements[i]);
  return out.Finish();
}

Result FirstN(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const int64_t n, ReadSome(call));
  return WriteSlice(call, call[1]->AsDocument(), 0, n);
}
Result LastN(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const int64_t n, ReadSome(call));
  return WriteSlice(call, call[1]->AsDocument(), IndexOfLast(call, call[1]->AsDocument(), n), n);
}
Result MaxN(const Call& call) {
  return Extremes(call, true);
}
Result MinN(const Call& call) {
  return Extremes(call, false);
}

}  // namespace terrane::document::expression
