// Sort orders of documents, such as {customer: 1, "ship.date": -1}. They work as in MongoDB.
//
// - Values of all types have one order (Compare in value.h). A missing field counts as null.
// - An array counts with its least element, in a descending part with its greatest. An empty array counts as undefined,
//   which is less than null.
// - A path leads through arrays of documents too, and then each of them gives a value. An index in a path means that
//   element. Its own elements do not count one by one.
// - Parts that lead through the same array take their values from the same element: the one that puts the document
//   first. MongoDB refuses to sort by two different arrays of a document. Here each array counts by itself.
//
// Immutable after Parse, thread-safe, never blocks. Documents must be validated (validate.h).
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "document/value.h"

namespace terrane::document {

// An order without parts, which is the default, finds all documents equal.
class SortOrder {
 public:
  struct Part {
    std::string path;
    bool descending = false;
    friend bool operator==(const Part&, const Part&) = default;
  };

  // A path that is there twice keeps its first place. In MongoDB's stages $sort and $setWindowFields it has its last
  // direction.
  enum class Repeated { kFirstDirection, kLastDirection };

  // `bson` is {a: 1, "b.c": -1}. kInvalidArgument names the field: there is no field or more than 32, a value is neither
  // 1 nor -1, or a part of a path is empty, or begins with $ and is no field of a reference (reference.h).
  static absl::StatusOr<SortOrder> Parse(std::string_view bson, Repeated repeated = Repeated::kFirstDirection);
  SortOrder() = default;
  explicit SortOrder(std::vector<Part> parts) : parts_(std::move(parts)) {}

  const std::vector<Part>& parts() const { return parts_; }
  // The order as text for people: {"a": 1, "b.c": -1}.
  std::string ToString() const;
  std::string ToBson() const;

  // A key whose memcmp order is the order of the documents. It has one encoding for each part (key_encoding.h); those
  // of descending parts have all bits inverted. Two keys are the same if the order does not tell the documents apart.
  std::string KeyOf(std::string_view document) const;
  // The same into a buffer that is used again.
  void SetKey(std::string_view document, std::string* key) const;
  // Returns < 0, 0 or > 0. To sort many documents, compute their keys once instead.
  int Compare(std::string_view a, std::string_view b) const;

 private:
  std::vector<Part> parts_;
};

// Appends the encoding with all bits inverted, so that memcmp orders descending. No encoding is a prefix of another one,
// so this is a total order too.
void AppendKeyDescending(ValueView value, std::string* out);

}  // namespace terrane::document
