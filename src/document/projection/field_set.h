// The top-level fields that something reads: some by their names, or all. A small value. Pure.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace terrane::document {

class Expression;
class Filter;
class SortOrder;

class FieldSet {
 public:
  // A set that would have more names has all fields. So a long pipeline is analysed in little time.
  static constexpr size_t kMostNames = 256;

  // No field.
  FieldSet() = default;
  static FieldSet All();

  // Adds the field with which the path begins.
  FieldSet& AddPath(std::string_view path);
  FieldSet& Add(const FieldSet& other);
  FieldSet& Add(const Expression& expression);
  FieldSet& Add(const Filter& filter);
  FieldSet& Add(const SortOrder& order);

  bool is_all() const { return is_all_; }
  // In alphabetical order. Empty if is_all().
  const std::vector<std::string>& names() const { return names_; }

  bool Has(std::string_view name) const { return is_all_ || PlaceOf(name).has_value(); }
  bool HasAllOf(const FieldSet& other) const;
  // In names(). For most other names this takes no comparison.
  std::optional<size_t> PlaceOf(std::string_view name) const {
    return marks_[MarkOf(name)] ? Search(name) : std::nullopt;
  }

 private:
  static uint8_t MarkOf(std::string_view name) {
    if (name.empty()) return 0;
    return static_cast<uint8_t>(name.size() * 37 + size_t{static_cast<uint8_t>(name.front())} * 7 +
                                static_cast<uint8_t>(name.back()));
  }
  std::optional<size_t> Search(std::string_view name) const;

  bool is_all_ = false;
  std::vector<std::string> names_;
  std::bitset<UINT8_MAX + 1> marks_;  // of the names
};

}  // namespace terrane::document
