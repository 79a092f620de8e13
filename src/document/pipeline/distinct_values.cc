#include "document/pipeline/distinct_values.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <string_view>
#include <utility>

#include "absl/hash/hash.h"
#include "common/base/strings.h"
#include "document/bytes.h"
#include "document/key_encoding.h"
#include "document/projection/shared_document.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::Value;
using document::ValueView;

bool FitsIntoInt(int64_t number) {
  return number >= INT32_MIN && number <= INT32_MAX;
}

bool FitsIntoLong(double number) {
  return number >= -0x1p63 && number < 0x1p63 && std::trunc(number) == number;
}

// Equal values have the same form. In it, a number has the first of the types int, long, double and decimal that holds it,
// a symbol is a string, and the elements of an array have no names.
bool IsOwnForm(ValueView value) {
  switch (value.type()) {
    case Type::kInt64:
      return !FitsIntoInt(value.AsInt64());
    case Type::kDouble:
      return !FitsIntoLong(value.AsDouble()) && !std::isnan(value.AsDouble());
    case Type::kDocument:
      for (const Field& field : Fields(value.AsDocument())) {
        if (!IsOwnForm(field.value)) return false;
      }
      return true;
    case Type::kArray:
    case Type::kDecimal128:
    case Type::kSymbol:
    case Type::kCodeWithScope:
      return false;
    default:
      return true;
  }
}

Value FormOfNumber(ValueView number) {
  if (number.type() == Type::kDecimal128) {
    const std::string key = document::EncodeKey(number);
    std::string_view rest = key;
    return document::DecodeKey(&rest).value();
  }
  if (number.type() == Type::kDouble && std::isnan(number.AsDouble()))
    return Value::Double(std::numeric_limits<double>::quiet_NaN());
  const int64_t whole = number.type() == Type::kDouble ? static_cast<int64_t>(number.AsDouble()) : number.AsInt64();
  return FitsIntoInt(whole) ? Value::Int32(static_cast<int32_t>(whole)) : Value::Int64(whole);
}

// Returns the type of the form.
Type AppendForm(ValueView value, std::string* out) {
  if (value.IsContainer()) {
    const size_t start = document::OpenDocument(out);
    for (const Field& field : Fields(value.AsDocument())) {
      const size_t head = out->size();
      document::AppendElementHead(0, value.type() == Type::kArray ? "" : field.name, out);
      const Type type = AppendForm(field.value, out);
      (*out)[head] = static_cast<char>(type);
    }
    document::CloseDocument(start, out);
  } else if (value.IsNumber() && !IsOwnForm(value)) {
    const Value form = FormOfNumber(value);
    out->append(form.view().bytes());
    return form.type();
  } else if (value.type() == Type::kCodeWithScope) {
    document::AppendKey(value, out);
  } else {
    out->append(value.bytes());
  }
  return value.type() == Type::kSymbol ? Type::kString : value.type();
}

}  // namespace

size_t DistinctValues::Add(ValueView value, document::Collation collation) {
  if (!collation.Affects(value) && IsOwnForm(value)) return AddWithForm(value, value);
  std::string form;
  const Type type = collation.Affects(value) ? AppendForm(collation.Fold(value), &form) : AppendForm(value, &form);
  return AddWithForm(value, {type, form});
}

size_t DistinctValues::AddWithForm(ValueView value, ValueView form) {
  if (4 * size_ >= 3 * slots_.size()) Grow();
  const auto hash = static_cast<uint32_t>(absl::Hash<absl::string_view>()(ToAbsl(form.bytes())));
  const size_t mask = slots_.size() - 1;
  size_t place = hash & mask;
  for (; slots_[place].form != 0; place = (place + 1) & mask) {
    const Slot slot = slots_[place];
    if (slot.hash != hash) continue;
    const Head head = HeadAt(slot.form - sizeof(Head));
    if (head.form_type == form.type() && std::string_view(&records_[slot.form], head.form_size) == form.bytes())
      return head.number;
  }
  const Head head{.number = static_cast<uint32_t>(size_),
                  .form_size = static_cast<uint32_t>(form.bytes().size()),
                  .value_size = static_cast<uint32_t>(value.bytes().size()),
                  .form_type = form.type(),
                  .value_type = value.type(),
                  .is_own_form = form.bytes().data() == value.bytes().data()};
  document::AppendLittle(head, &records_);
  slots_[place] = {.hash = hash, .form = static_cast<uint32_t>(records_.size())};
  records_.append(form.bytes());
  if (!head.is_own_form) records_.append(value.bytes());
  return size_++;
}

void DistinctValues::Clear() {
  records_.clear();
  document::ReleaseIfLarge(&records_);
  slots_ = std::vector<Slot>();
  size_ = 0;
}

DistinctValues::Head DistinctValues::HeadAt(size_t offset) const {
  Head head;
  std::memcpy(reinterpret_cast<char*>(&head), &records_[offset], sizeof(head));
  return head;
}

void DistinctValues::Grow() {
  constexpr size_t kLeastSlots = 4;
  const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(std::max(2 * slots_.size(), kLeastSlots)));
  const size_t mask = slots_.size() - 1;
  for (const Slot slot : old) {
    if (slot.form == 0) continue;
    size_t place = slot.hash & mask;
    while (slots_[place].form != 0) place = (place + 1) & mask;
    slots_[place] = slot;
  }
}

ValueView DistinctValues::Read(size_t* offset) const {
  const Head head = HeadAt(*offset);
  const size_t begin = *offset + sizeof(head) + (head.is_own_form ? 0 : head.form_size);
  *offset = begin + head.value_size;
  return {head.value_type, {&records_[begin], head.value_size}};
}

}  // namespace terrane::query
