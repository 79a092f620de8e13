// What the functions of operators use: results, errors, writing arrays and objects.
#include <charconv>

#include "document/bytes.h"
#include "document/expression/expression_node.h"

namespace terrane::document::expression {
namespace {

std::string StringBytes(std::string_view text) {
  std::string bytes;
  bytes.reserve(text.size() + 5);
  AppendLittle<uint32_t>(static_cast<uint32_t>(text.size() + 1), &bytes);
  bytes.append(text).push_back('\0');
  return bytes;
}

}  // namespace

bool HasLevels(std::string_view container, int most) {
  if (most == 0) return false;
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

std::string Call::Subject() const {
  return node_.op != nullptr ? StrCat("expression operator ", node_.op->name) : "expression";
}

absl::Status Call::TooLarge() const {
  return Wrong("would make the results for one document larger than ", kMaxResultBytes >> 20, " MiB");
}

Result Call::String(std::string_view text) const {
  if (text.size() + 5 > room()) return TooLarge();
  return Operand(ValueView(Type::kString, evaluation_->memory().Adopt(StringBytes(text))));
}

ContainerWriter::ContainerWriter(const Call& call, Type type) : call_(call), type_(type) {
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
  return true;
}

void ContainerWriter::Add(const Operand& value) {
  Add(NextIndex(), value.value_or(ValueView()));
}

void ContainerWriter::Add(std::string_view name, ValueView value) {
  if (!Fits(name.size() + value.bytes().size())) return;
  if (value.IsContainer() && !HasLevels(value.AsDocument(), kMaxNesting - 1)) too_deep_ = true;
  AppendElementHead(static_cast<uint8_t>(value.type()), name, &bytes_);
  bytes_.append(value.bytes());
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
  return Operand(ValueView(type_, call_.evaluation()->memory().Adopt(std::move(bytes_))));
}

}  // namespace terrane::document::expression
