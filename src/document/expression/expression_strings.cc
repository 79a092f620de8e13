// Operators on strings. Positions and lengths of the CP operators count code points, those of the others bytes.
#include <algorithm>
#include <cmath>
#include <compare>

#include "document/expression/expression_decimal.h"
#include "document/expression/expression_functions.h"
#include "document/expression/expression_text.h"
#include "document/expression/plain_numbers.h"

namespace terrane::document::expression {
namespace {

// The text of any value that $toLower and others take; "" for null and missing.
absl::StatusOr<std::string_view> Coerced(const Call& call, const Operand& value) {
  if (IsNullish(value)) return std::string_view();
  if (IsString(value)) return value->AsString();
  if (value->IsNumber() || value->type() == Type::kDate) return call.evaluation()->memory().Copy(*ToText(*value));
  return call.Flawed(Flaw::kType, value, "cannot make a string of a value of type ", TypeText(value));
}

char Lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
char Upper(char c) {
  return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
}

template <char (*change)(char)>
Result ChangeLetters(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view given, Coerced(call, call[0]));
  std::string text(given);
  for (char& c : text) c = change(c);
  return call.String(text);
}

// A position or length: a whole number that is not negative.
absl::StatusOr<size_t> Position(const Call& call, const Operand& value, std::string_view what) {
  const std::optional<int64_t> number = value ? WholeValueOf(*value) : std::nullopt;
  if (!number || *number < 0)
    return call.Flawed(FlawOfNumber(value), value, "needs a whole number from 0 on as the ", what);
  return static_cast<size_t>(*number);
}

// A double loses its fraction, and a decimal is rounded.
std::optional<int64_t> CoercedNumber(const Operand& value) {
  if (!value) return std::nullopt;
  if (value->type() == Type::kDouble) return Value::Double(std::trunc(value->AsDouble())).view().ToInt64();
  if (value->type() == Type::kDecimal128 && IsFinite(value->AsDecimal128()))
    return ToWhole(RoundTo(value->AsDecimal128(), 0, Rounding::kHalfEven));
  return WholeValueOf(*value);
}

struct IndexRange {
  size_t begin;
  size_t end;
};
// The optional operands 2 and 3 of $indexOfCP and $indexOfBytes.
absl::StatusOr<IndexRange> SearchedPart(const Call& call) {
  IndexRange range{.begin = 0, .end = std::string_view::npos};
  if (call.size() > 2) {
    TERRANE_ASSIGN_OR_RETURN(range.begin, Position(call, call[2], "start"));
  }
  if (call.size() > 3) {
    TERRANE_ASSIGN_OR_RETURN(range.end, Position(call, call[3], "end"));
  }
  return range;
}

// The byte where `text` begins in `all`, between two bytes. npos: nowhere.
size_t FindBetween(std::string_view all, std::string_view text, size_t begin, size_t end) {
  if (begin > all.size() || end < begin) return std::string_view::npos;
  return FindText(all.substr(0, end), text, begin);
}

// nullopt: both are strings. Otherwise the result: null or an error.
std::optional<Result> UnlessSearchable(const Call& call) {
  if (IsNullish(call[0])) return Call::Null();
  if (!IsString(call[0])) return call.Needs("a string", call[0]);
  if (!IsString(call[1])) return call.Needs("a string to search for", call[1]);
  return std::nullopt;
}

// MongoDB's white space: NUL, the usual ones, and some of Unicode.
constexpr std::string_view kWhiteSpace[] = {std::string_view("\0", 1),
                                            "\t",
                                            "\n",
                                            "\v",
                                            "\f",
                                            "\r",
                                            " ",
                                            "\xC2\xA0",
                                            "\xE1\x9A\x80",
                                            "\xE2\x80\x80",
                                            "\xE2\x80\x81",
                                            "\xE2\x80\x82",
                                            "\xE2\x80\x83",
                                            "\xE2\x80\x84",
                                            "\xE2\x80\x85",
                                            "\xE2\x80\x86",
                                            "\xE2\x80\x87",
                                            "\xE2\x80\x88",
                                            "\xE2\x80\x89",
                                            "\xE2\x80\x8A"};
static_assert(std::ranges::is_sorted(kWhiteSpace));

std::vector<std::string_view> CodePoints(std::string_view text) {
  std::vector<std::string_view> points;
  while (!text.empty()) {
    const size_t size = ByteOfCodePoint(text, 1);
    points.push_back(text.substr(0, size));
    text.remove_prefix(size);
  }
  return points;
}

Result TrimSides(const Call& call, bool left, bool right) {
  if (IsNullish(call[0])) return Call::Null();
  if (!IsString(call[0])) return call.Needs("a string as input", call[0]);
  std::vector<std::string_view> given;
  std::span<const std::string_view> chars = kWhiteSpace;
  if (call.Has(1)) {
    if (IsNullish(call[1])) return Call::Null();
    if (!IsString(call[1])) return call.Needs("a string as chars", call[1]);
    given = CodePoints(call[1]->AsString());
    std::ranges::sort(given);
    chars = given;
  }
  const auto removed = [&chars](std::string_view point) { return std::ranges::binary_search(chars, point); };
  std::string_view text = call[0]->AsString();
  while (left && !text.empty()) {
    const size_t size = ByteOfCodePoint(text, 1);
    if (!removed(text.substr(0, size))) break;
    text.remove_prefix(size);
  }
  while (right && !text.empty()) {
    size_t start = text.size() - 1;
    while (start > 0 && IsContinuation(text[start])) --start;
    if (!removed(text.substr(start))) break;
    text.remove_suffix(text.size() - start);
  }
  return call.String(text);
}

// nullopt: all three operands are strings. Otherwise the result: null or an error.
std::optional<Result> UnlessReplaceable(const Call& call) {
  constexpr std::string_view kNames[] = {"input", "find", "replacement"};
  for (size_t i = 0; i < std::size(kNames); ++i) {
    if (!IsNullish(call[i]) && !IsString(call[i])) {
      return call.Needs(StrCat("a string as ", kNames[i]), call[i]);
    }
  }
  if (std::ranges::any_of(call.operands(), IsNullish)) return Call::Null();
  return std::nullopt;
}

}  // namespace

Result Concat(const Call& call) {
  for (const Operand& value : call.operands()) {
    if (IsNullish(value)) return Call::Null();
    if (!IsString(value)) return call.Needs("strings", value);
  }
  return call.Joined(call.operands());
}

Result ToLower(const Call& call) {
  return ChangeLetters<Lower>(call);
}
Result ToUpper(const Call& call) {
  return ChangeLetters<Upper>(call);
}

Result StrCaseCmp(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view a, Coerced(call, call[0]));
  TERRANE_ASSIGN_OR_RETURN(const std::string_view b, Coerced(call, call[1]));
  const auto order = std::lexicographical_compare_three_way(a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) {
    return static_cast<uint8_t>(Upper(x)) <=> static_cast<uint8_t>(Upper(y));
  });
  return call.Int32(std::is_lt(order) ? -1 : std::is_gt(order) ? 1 : 0);
}

Result StrLenBytes(const Call& call) {
  if (!IsString(call[0])) return call.Needs("a string", call[0]);
  return call.IntOrLong(static_cast<int64_t>(call[0]->AsString().size()));
}
Result StrLenCp(const Call& call) {
  if (!IsString(call[0])) return call.Needs("a string", call[0]);
  return call.IntOrLong(static_cast<int64_t>(CountCodePoints(call[0]->AsString())));
}

Result SubstrCp(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view text, Coerced(call, call[0]));
  TERRANE_ASSIGN_OR_RETURN(const size_t start, Position(call, call[1], "start"));
  TERRANE_ASSIGN_OR_RETURN(const size_t length, Position(call, call[2], "length"));
  const std::string_view rest = text.substr(ByteOfCodePoint(text, start));
  return call.String(rest.substr(0, ByteOfCodePoint(rest, length)));
}

Result SubstrBytes(const Call& call) {
  TERRANE_ASSIGN_OR_RETURN(const std::string_view text, Coerced(call, call[0]));
  const std::optional<int64_t> first = CoercedNumber(call[1]), length = CoercedNumber(call[2]);
  if (!first || *first < 0)
    return call.Flawed(first ? Flaw::kValue : FlawOfNumber(call[1]), call[1],
                       "needs a whole number from 0 on as the start");
  if (!length) return call.Flawed(FlawOfNumber(call[2]), call[2], "needs a whole number as the length");
  const auto start = static_cast<size_t>(*first);
  if (start >= text.size()) return call.String("");
  // A negative length means the rest of the string.
  const std::string_view part = text.substr(start, *length < 0 ? std::string_view::npos : static_cast<size_t>(*length));
  const size_t end = start + part.size();
  if (IsContinuation(text[start]) || (end < text.size() && IsContinuation(text[end]))) {
    return call.Flawed(Flaw::kConflict, call[IsContinuation(text[start]) ? 1 : 2],
                       "would cut a character of several bytes; $substrCP counts characters");
  }
  return call.String(part);
}

Result IndexOfBytes(const Call& call) {
  if (std::optional<Result> other = UnlessSearchable(call)) return *std::move(other);
  TERRANE_ASSIGN_OR_RETURN(const IndexRange range, SearchedPart(call));
  const size_t found = FindBetween(call[0]->AsString(), call[1]->AsString(), range.begin, range.end);
  return call.IntOrLong(found == std::string_view::npos ? -1 : static_cast<int64_t>(found));
}

Result IndexOfCp(const Call& call) {
  if (std::optional<Result> other = UnlessSearchable(call)) return *std::move(other);
  TERRANE_ASSIGN_OR_RETURN(const IndexRange range, SearchedPart(call));
  const std::string_view text = call[0]->AsString();
  if (text.empty()) return call.Int32(range.begin == 0 && call[1]->AsString().empty() ? 0 : -1);
  // Unlike in $indexOfBytes, only the first character of a match must lie in the range.
  const size_t found = FindText(text, call[1]->AsString(), ByteOfCodePoint(text, range.begin));
  if (found >= text.size()) return call.Int32(-1);
  const size_t index = CountCodePoints(text.substr(0, found));
  return call.IntOrLong(index < range.end ? static_cast<int64_t>(index) : -1);
}

Result Split(const Call& call) {
  if (IsNullish(call[0]) || IsNullish(call[1])) return Call::Null();
  if (!IsString(call[0])) return call.Needs("a string", call[0]);
  if (!IsString(call[1])) return call.Needs("a string as the separator", call[1]);
  const std::string_view separator = call[1]->AsString();
  if (separator.empty()) return call.Flawed(Flaw::kValue, {}, "needs a separator that is not empty");
  std::string_view rest = call[0]->AsString();
  ContainerWriter out(call, Type::kArray);
  for (size_t end; out.ok() && (end = FindText(rest, separator)) != rest.npos;) {
    out.AddString(rest.substr(0, end));
    rest.remove_prefix(end + separator.size());
  }
  out.AddString(rest);
  return out.Finish();
}

Result Trim(const Call& call) {
  return TrimSides(call, true, true);
}
Result LTrim(const Call& call) {
  return TrimSides(call, true, false);
}
Result RTrim(const Call& call) {
  return TrimSides(call, false, true);
}

Result ReplaceOne(const Call& call) {
  if (std::optional<Result> other = UnlessReplaceable(call)) return *std::move(other);
  const std::string_view text = call[0]->AsString();
  const std::string_view wanted = call[1]->AsString();
  const size_t found = FindText(text, wanted);
  if (found == text.npos) return call[0];
  if (text.size() + call[2]->AsString().size() > call.room()) return call.TooLarge();
  return call.String(StrCat(text.substr(0, found), call[2]->AsString(), text.substr(found + wanted.size())));
}

Result ReplaceAll(const Call& call) {
  if (std::optional<Result> other = UnlessReplaceable(call)) return *std::move(other);
  std::string_view rest = call[0]->AsString();
  const std::string_view wanted = call[1]->AsString();
  const std::string_view replacement = call[2]->AsString();
  std::string out;
  for (;;) {
    // An empty text is found before each character and at the end.
    const size_t found = FindText(rest, wanted);
    if (found == rest.npos) break;
    if (out.size() + found + replacement.size() > call.room()) return call.TooLarge();
    out.append(rest.substr(0, found)).append(replacement);
    rest.remove_prefix(found + wanted.size());
    if (!wanted.empty()) continue;
    if (rest.empty()) break;
    const size_t size = ByteOfCodePoint(rest, 1);
    out.append(rest.substr(0, size));
    rest.remove_prefix(size);
  }
  if (out.size() + rest.size() > call.room()) return call.TooLarge();
  return call.String(out.append(rest));
}

}  // namespace terrane::document::expression
