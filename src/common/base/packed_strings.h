// Strings that lie one after the other in one buffer, as the documents of a page do. So a page costs two allocations, however
// many documents it has. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace terrane {

// Together they have less than 4 GiB.
class PackedStrings {
 public:
  class Iterator {
   public:
    Iterator(const PackedStrings* strings, size_t number) : strings_(strings), number_(number) {}
    std::string_view operator*() const { return (*strings_)[number_]; }
    void operator++() { ++number_; }
    bool operator==(const Iterator&) const = default;

   private:
    const PackedStrings* strings_;
    size_t number_;
  };

  PackedStrings() = default;
  // nullopt: the ends do not ascend up to the end of the bytes.
  static std::optional<PackedStrings> WithEnds(std::string bytes, std::vector<uint32_t> ends);
  // Each string begins with its own size, as BSON does. nullopt: the sizes do not add up.
  static std::optional<PackedStrings> OfSized(std::string bytes);

  size_t size() const { return ends_.size(); }
  bool empty() const { return ends_.empty(); }
  // Valid until the next change.
  std::string_view operator[](size_t number) const { return Slice(number, number + 1); }
  std::string_view back() const { return (*this)[size() - 1]; }
  Iterator begin() const { return {this, 0}; }
  Iterator end() const { return {this, size()}; }
  // The bytes of the strings from number `first` up to, but not including, `end`.
  std::string_view Slice(size_t first, size_t end) const {
    return {bytes_.data() + Offset(first), Offset(end) - Offset(first)};
  }
  size_t bytes() const { return bytes_.size(); }

  void Add(std::string_view one) { ends_.push_back(static_cast<uint32_t>(bytes_.append(one).size())); }
  void Add(const PackedStrings& others, size_t first, size_t end);

 private:
  size_t Offset(size_t number) const { return number == 0 ? 0 : ends_[number - 1]; }

  std::string bytes_;
  std::vector<uint32_t> ends_;
};

}  // namespace terrane
