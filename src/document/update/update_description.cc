#include "document/update/update_description.h"

#include <algorithm>
#include <vector>

#include "document/builder.h"
#include "document/validate.h"
#include "document/value.h"

namespace terrane::document {
namespace {

// How many more bytes than the new value its description may have.
constexpr size_t kSlackOfValue = 64;
constexpr size_t kSlackOfDocument = 4096;
constexpr size_t kBytesOfDifference = 8;

// A path can name only the first of several fields with one name.
class FirstFields {
 public:
  explicit FirstFields(std::string_view object) : object_(object) {}

  // Few fields are looked up, which is cheaper than comparing all names. For more, any repetition counts.
  bool Contains(const Field& field) {
    constexpr int kFewLookups = 4;
    if (++lookups_ <= kFewLookups) return FindDirect(object_, field.name)->bytes().data() == field.value.bytes().data();
    if (lookups_ == kFewLookups + 1) has_repetition_ = RepeatedName(object_).has_value();
    return !has_repetition_;
  }

 private:
  const std::string_view object_;
  int lookups_ = 0;
  bool has_repetition_ = false;
};

class Differences {
 public:
  // False: paths cannot describe the change, or need more than `limit` bytes together with the earlier ones.
  bool OfObjects(std::string_view before, std::string_view after, size_t limit) {
    std::vector<std::string_view> removed;
    FirstFields first_before(before);
    FirstFields first_after(after);
    Fields::Iterator next = Fields(after).begin();
    for (const Field& old : Fields(before)) {
      const bool stays = next != std::default_sentinel && next->name == old.name;
      if (!stays || next->element != old.element) {
        if (!FitsInPath(old.name) || !first_before.Contains(old)) return false;
        if (stays) {
          OfValues(old.name, old.value, next->value);
        } else {
          removed.push_back(old.name);
          Add({.kind = Kind::kRemoved, .path = prefix_ + std::string(old.name)});
        }
        if (bytes_ > limit) return false;
      }
      if (stays) ++next;
    }
    std::sort(removed.begin(), removed.end());
    for (; next != std::default_sentinel; ++next) {
      // A field that seems both removed and added has changed its place.
      if (!FitsInPath(next->name) || std::binary_search(removed.begin(), removed.end(), next->name)) return false;
      if (!first_after.Contains(*next)) return false;
      Set(next->name, next->value);
      if (bytes_ > limit) return false;
    }
    return true;
  }

  std::string Finish() const {
    Builder updated;
    ArrayBuilder removed;
    ArrayBuilder truncated;
    for (const Difference& one : found_) {
      if (one.kind == Kind::kSet) updated.Append(one.path, one.value);
      if (one.kind == Kind::kRemoved) removed.Add(one.path);
      if (one.kind == Kind::kTruncated) truncated.Add(Builder().Append("field", one.path).Append("newSize", one.size));
    }
    Builder description;
    description.Append("updatedFields", updated).Append("removedFields", removed).Append("truncatedArrays", truncated);
    return description.Finish();
  }

 private:
  enum class Kind { kSet, kRemoved, kTruncated };
  struct Difference {
    Kind kind;
    std::string path;
    ValueView value = {};
    int32_t size = 0;
  };

  // In a path, a number after a dot means an element of an array.
  bool FitsInPath(std::string_view name) const {
    if (name.empty() || name.find('.') != std::string_view::npos) return false;
    return prefix_.empty() || name.find_first_not_of("0123456789") != std::string_view::npos;
  }

  bool OfArrays(std::string_view before, std::string_view after, size_t limit) {
    Fields::Iterator old = Fields(before).begin();
    int32_t size = 0;
    for (const Field& element : Fields(after)) {
      const bool existed = old != std::default_sentinel;
      // Clients may send arrays with other names than 0, 1, 2.
      if (element.name != std::to_string(size++) || (existed && old->name != element.name)) return false;
      if (!existed) {
        Set(element.name, element.value);
      } else {
        if (old->element != element.element) OfValues(element.name, old->value, element.value);
        ++old;
      }
      if (bytes_ > limit) return false;
    }
    if (old != std::default_sentinel)
      Add({.kind = Kind::kTruncated, .path = prefix_.substr(0, prefix_.size() - 1), .size = size});
    return true;
  }

  void OfValues(std::string_view name, ValueView before, ValueView after) {
    if (!after.IsContainer() || before.type() != after.type()) return Set(name, after);
    const size_t count = found_.size();
    const size_t bytes = bytes_;
    const size_t prefix = prefix_.size();
    prefix_.append(name).push_back('.');
    const size_t limit = bytes + prefix_.size() + after.bytes().size() + kSlackOfValue;
    const bool described = after.type() == Type::kArray ? OfArrays(before.bytes(), after.bytes(), limit)
                                                        : OfObjects(before.bytes(), after.bytes(), limit);
    prefix_.resize(prefix);
    if (described) return;
    found_.erase(found_.begin() + static_cast<std::ptrdiff_t>(count), found_.end());
    bytes_ = bytes;
    Set(name, after);
  }

  void Set(std::string_view name, ValueView value) {
    Add({.kind = Kind::kSet, .path = prefix_ + std::string(name), .value = value});
  }
  void Add(Difference difference) {
    bytes_ += difference.path.size() + difference.value.bytes().size() + kBytesOfDifference;
    found_.push_back(std::move(difference));
  }

  std::string prefix_;  // empty, or ends with a dot
  std::vector<Difference> found_;
  size_t bytes_ = 0;  // of found_
};

}  // namespace

std::optional<std::string> DescribeUpdate(std::string_view before, std::string_view after) {
  Differences differences;
  if (!differences.OfObjects(before, after, after.size() + kSlackOfDocument)) return std::nullopt;
  return differences.Finish();
}

}  // namespace terrane::document
