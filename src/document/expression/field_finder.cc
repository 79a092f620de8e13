#include "document/expression/field_finder.h"

#include <algorithm>
#include <cwchar>

#include "document/bytes.h"
#include "document/element_scan.h"

namespace terrane::document {
namespace {

// In less, remembering costs more than it saves.
constexpr size_t kLeastBytesToRemember = 256;

[[gnu::always_inline]] inline wchar_t TagOfName(std::string_view name) {
  auto tag = static_cast<uint32_t>(name.size());
  if (name.size() >= sizeof(tag)) {
    tag += LoadLittle<uint32_t>(name) * 31 + LoadLittle<uint32_t>(name, name.size() - sizeof(tag));
  } else {
    for (const char c : name) tag = tag << 8U | static_cast<uint8_t>(c);
  }
  return static_cast<wchar_t>(tag);
}

// ReadUpTo has seen that a whole field begins there.
std::optional<ValueView> ValueIfNamed(std::string_view object, size_t start, std::string_view name) {
  const std::string_view field = object.substr(start);
  const size_t name_end = EndOfName(field);
  if (!SameName(field.substr(1, name_end - 1), name)) return std::nullopt;
  const auto type = static_cast<Type>(static_cast<uint8_t>(field[0]));
  const std::string_view after = field.substr(name_end + 1);
  return ValueView(type, after.substr(0, SizeOfValue(type, after)));
}

}  // namespace

std::optional<ValueView> FieldFinder::Find(std::string_view object, std::string_view name) {
  if (object.size() < kLeastBytesToRemember) return FindDirect(object, name);
  std::optional<ValueView> value = FindKnown(object, name);
  while (!value && ReadUpTo(object, TagOfName(name))) value = ValueIfNamed(object, starts_[count_ - 1], name);
  return value;
}

void FieldFinder::ReadAll(std::string_view object) {
  ReadUpTo(object, kNoTag);
}

std::optional<ValueView> FieldFinder::FindKnown(std::string_view object, std::string_view name) const {
  const wchar_t tag = TagOfName(name);
  for (size_t i = 0; i < count_; ++i) {
    const wchar_t* same = std::wmemchr(tags_.data() + i, tag, count_ - i);
    if (same == nullptr) break;
    i = static_cast<size_t>(same - tags_.data());
    if (const std::optional<ValueView> value = ValueIfNamed(object, starts_[i], name)) return value;
  }
  return std::nullopt;
}

bool FieldFinder::ReadUpTo(std::string_view object, int64_t tag) {
  if (next_ >= object.size()) return false;
  std::string_view rest = object.substr(next_, object.size() - next_ - 1);
  // Copies, which stay in registers.
  size_t count = count_, room = starts_.size();
  wchar_t* tags = tags_.data();
  uint32_t* starts = starts_.data();
  bool found = false;
  while (!found) {
    const size_t name_end = EndOfName(rest);
    if (name_end >= rest.size()) break;
    const std::string_view after(rest.data() + name_end + 1, rest.size() - name_end - 1);
    const size_t size = SizeOfValue(static_cast<Type>(static_cast<uint8_t>(rest[0])), after);
    if (size > after.size()) break;
    if (count == room) {
      room = std::max(2 * room, kUsualFields);
      tags_.resize(room);
      starts_.resize(room);
      tags = tags_.data();
      starts = starts_.data();
    }
    const wchar_t own = TagOfName({rest.data() + 1, name_end - 1});
    tags[count] = own;
    starts[count++] = static_cast<uint32_t>(rest.data() - object.data());
    found = own == tag;
    rest.remove_prefix(name_end + 1 + size);
  }
  count_ = count;
  next_ = static_cast<size_t>(rest.data() - object.data());
  return found;
}

}  // namespace terrane::document
