// What the functions of operators use: results, errors, writing arrays and objects.
#include <algorithm>
#include <charconv>
#include <cstring>

#include "document/bytes.h"
#include "document/expression/container_tables.h"
#include "document/expression/expression_node.h"

namespace terrane::document::expression {
namespace {

// Each level takes a type, the end of a name, a length and an end. So a shorter value fits into any container.
constexpr size_t kLeastBytesTooDeep = 5 + 7 * size_t{kMaxNesting - 1};

}  // namespace

Operand FreeAllBut(const ExpressionMemory::Mark& mark, const Operand& value, Evaluation* evaluation) {
  const std::string_view bytes = evaluation->memory().FreeAllBut(mark, value ? value->bytes() : "");
  return value ? Operand(ValueView(value->type(), bytes)) : Operand();
}

bool HasLevels(std::string_view container, int most) {
  if (most == 0) return false;
  if (container.size() < 5 + 7 * static_cast<size_t>(most)) return true;
  for (const Field& field : Fields(container)) {
    const ValueView value = field.value;
    if (value.IsContainer() && !HasLevels(value.AsDocument(), most - 1)) return false;
    if (value.type() == Type::kCodeWithScope && !HasLevels(value.CodeScope(), most - 1)) return false;
  }
  return true;
}

std::string_view TypeText(const Operand& value) {
  return value ? TypeName(value->type()) : "missing";
}

Flaw FlawOfNumber(const Operand& value) {
  if (!IsNumber(value)) return Flaw::kType;
  return value->ToInt64() ? Flaw::kValue : Flaw::kNotWhole;
}

Mistake Call::MistakeIn(const Operand& value, Flaw flaw) const {
  if (node_.op == nullptr) return {flaw};
  Mistake mistake{flaw, "", std::string(node_.op->name)};
  for (size_t i = 0; i < size(); ++i) {
    if (&operands_[i] == &value) mistake.operand = NameOfOperand(*node_.op, i);
  }
  return mistake;
}

absl::Status Call::Needs(std::string_view what, const Operand& value) const {
  return Flawed(Flaw::kType, value, "needs ", what, ", not a value of type ", TypeText(value));
}

std::string Call::Subject() const {
  return node_.op != nullptr ? StrCat("expression operator ", node_.op->name) : "expression";
}

absl::Status Call::TooLarge() const {
  return Wrong("would make the results for one document larger than ", kMaxResultBytes >> 20, " MiB");
}

Result Call::String(std::string_view text) const {
  if (text.size() + 5 > room()) return TooLarge();
  std::string bytes;
  bytes.reserve(text.size() + 5);
  AppendLittle<uint32_t>(static_cast<uint32_t>(text.size() + 1), &bytes);
  bytes.append(text).push_back('\0');
  return Operand(ValueView(Type::kString, evaluation_->memory().Adopt(std::move(bytes))));
}

Result Call::Joined(std::span<const Operand> strings) const {
  size_t size = 0;
  for (const Operand& one : strings) size += one->AsString().size();
  if (size + 5 > room()) return TooLarge();
  std::string bytes;
  bytes.reserve(size + 5);
  WorkMeter::Check();  // while the memory is still untouched
  AppendLittle<uint32_t>(static_cast<uint32_t>(size + 1), &bytes);
  for (const Operand& one : strings) bytes.append(one->AsString());
  bytes.push_back('\0');
  return Operand(ValueView(Type::kString, evaluation_->memory().Adopt(std::move(bytes))));
}

ContainerWriter::ContainerWriter(const Call& call, Type type) : call_(call), type_(type) {
  constexpr size_t kUsualBytes = 127;
  bytes_.reserve(kUsualBytes);
  OpenDocument(&bytes_);
}

std::string_view ContainerWriter::NextIndex() {
  const char* end = std::to_chars(index_, index_ + sizeof(index_), size_).ptr;
  return {index_, static_cast<size_t>(end - index_)};
}

// Whether an element of this size can be added. Counts it.
bool ContainerWriter::Fits(size_t bytes) {
  constexpr size_t kHeadBytes = 2;
  if (!ok()) return false;
  if (bytes + kHeadBytes > call_.room()) {
    too_large_ = true;
    return false;
  }
  const int64_t counted = static_cast<int64_t>(bytes + kHeadBytes);
  call_.evaluation()->memory().CountOutside(counted);
  counted_ += counted;
  ++size_;
  call_.evaluation()->CountWork(1);
  return true;
}

void ContainerWriter::CheckLevels(ValueView value) {
  if (!value.IsContainer() || value.bytes().size() < kLeastBytesTooDeep || !ok()) return;
  too_deep_ = LevelsOf(value, call_.evaluation()) >= kMaxNesting;
}

void ContainerWriter::Add(const Operand& value) {
  if (value) CheckLevels(*value);
  AddPart(value.value_or(ValueView()));
}

void ContainerWriter::Add(std::string_view name, ValueView value) {
  CheckLevels(value);
  AddPart(name, value);
}

void ContainerWriter::AddPart(ValueView value) {
  // Most elements are short. One call appends all of such an element.
  constexpr size_t kShortBytes = 32;
  const std::string_view bytes = value.bytes();
  char element[sizeof(index_) + 2 + kShortBytes];
  element[0] = static_cast<char>(value.type());
  char* end = std::to_chars(element + 1, element + 1 + sizeof(index_), size_).ptr;
  if (!Fits(static_cast<size_t>(end - element - 1) + bytes.size())) return;
  WorkMeter::Check();
  *end++ = '\0';
  const size_t together = bytes.size() <= kShortBytes ? bytes.size() : 0;
  if (together > 0) std::memcpy(end, bytes.data(), together);
  bytes_.append(element, static_cast<size_t>(end - element) + together);
  if (together < bytes.size()) bytes_.append(bytes);
}

void ContainerWriter::AddPart(std::string_view name, ValueView value) {
  if (!Fits(name.size() + value.bytes().size())) return;
  AppendElementHead(static_cast<uint8_t>(value.type()), name, &bytes_);
  if (value.IsContainer() && value.bytes().size() >= ExpressionMemory::kLongBytes) {
    // Or else the fields that follow would copy it again.
    if (bytes_.size() < value.bytes().size()) bytes_.reserve(bytes_.size() + value.bytes().size() * 9 / 8);
    if (auto tables = TablesOfLoop(value.bytes(), call_.evaluation()))
      tables_at_.emplace_back(bytes_.size(), std::move(tables));
  }
  bytes_.append(value.bytes());
}

void ContainerWriter::BeginWith(std::string_view array, size_t more) {
  const std::optional<int64_t> count = CountIfNumbered(array, call_.evaluation());
  if (!count) {
    for (const Field& element : Fields(array)) AddPart(element.value);
    return;
  }
  if (!Fits(array.size())) return;
  bytes_.reserve(array.size() + std::min(more, call_.room()));
  WorkMeter::Check();
  bytes_.assign(array.substr(0, array.size() - 1));
  size_ = *count;
  first_tables_ = TablesOfLoop(array, call_.evaluation());
}

void ContainerWriter::AddString(std::string_view text) {
  AddString(NextIndex(), text);
}

void ContainerWriter::AddString(std::string_view name, std::string_view text) {
  if (!Fits(name.size() + text.size() + 5)) return;
  AppendElementHead(static_cast<uint8_t>(Type::kString), name, &bytes_);
  AppendLittle<uint32_t>(static_cast<uint32_t>(text.size() + 1), &bytes_);
  bytes_.append(text).push_back('\0');
}

absl::Status ContainerWriter::status() const {
  if (too_large_) return call_.TooLarge();
  if (too_deep_) return call_.Wrong("would make a value with more than ", kMaxNesting, " levels");
  return absl::OkStatus();
}

Result ContainerWriter::Finish() {
  TERRANE_RETURN_IF_ERROR(status());
  CloseDocument(0, &bytes_);
  Evaluation* evaluation = call_.evaluation();
  const std::string_view result = evaluation->memory().Adopt(std::move(bytes_));
  PassTables(std::move(first_tables_), result, evaluation);
  for (auto& [start, tables] : tables_at_) {
    const std::string_view part = result.substr(start, LoadLittle<uint32_t>(result, start));
    // A later field may have taken them on to a longer array.
    if (tables->bytes() == part.size()) PassTables(std::move(tables), part, evaluation);
  }
  return Operand(ValueView(type_, result));
}

}  // namespace terrane::document::expression
