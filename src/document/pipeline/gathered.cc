#include "document/pipeline/gathered.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "document/builder.h"

namespace terrane::query {
namespace {

using document::Value;
using document::ValueView;

int64_t StoredBytes(ValueView value) {
  return static_cast<int64_t>(sizeof(Value) + value.bytes().size());
}

int64_t EntryBytes(const GatheredRanking::Entry& entry) {
  return static_cast<int64_t>(sizeof(entry) + entry.key.size() + entry.value.view().bytes().size());
}

}  // namespace

void GatheredDeviation::Add(double number) {
  ++count;
  const double distance = number - mean;
  if (distance == 0) return;
  mean += distance / static_cast<double>(count);
  squares += distance * (number - mean);
}

void GatheredDeviation::Merge(const GatheredDeviation& other) {
  if (other.count == 0) return;
  if (count == 0) {  // the square of a large mean is infinite, and zero times that is NaN
    *this = other;
    return;
  }
  const double ours = static_cast<double>(count);
  const double theirs = static_cast<double>(other.count);
  const double distance = other.mean - mean;
  if (distance != 0) {
    mean = (ours * mean + theirs * other.mean) / (ours + theirs);
    squares += distance * distance * (ours * theirs / (ours + theirs));
  }
  squares += other.squares;
  count += other.count;
}

Value GatheredDeviation::Result(bool of_sample) const {
  const int64_t divisor = of_sample ? count - 1 : count;
  return divisor <= 0 ? Value() : Value::Double(std::sqrt(squares / static_cast<double>(divisor)));
}

void GatheredValue::Set(ValueView next, int64_t* bytes) {
  const size_t size = next.bytes().size();
  if (size != size_) {
    if (large_ != nullptr) *bytes -= size_;
    large_ = size > small_.size() ? std::make_unique_for_overwrite<char[]>(size) : nullptr;
    size_ = static_cast<uint32_t>(size);
    if (large_ != nullptr) *bytes += size_;
  }
  next.bytes().copy(large_ != nullptr ? large_.get() : small_.data(), size);
  type_ = next.type();
  is_set_ = true;
}

void GatheredList::Append(ValueView value, int64_t* bytes) {
  *bytes += StoredBytes(value);
  values.emplace_back(value);
}

void GatheredList::AppendOfFirst(ValueView value, int64_t* bytes) {
  if (static_cast<int64_t>(values.size()) < n) Append(value, bytes);
}

void GatheredList::AppendOfLast(ValueView value, int64_t* bytes) {
  if (static_cast<int64_t>(values.size()) < n) return Append(value, bytes);
  *bytes += StoredBytes(value) - StoredBytes(values[oldest]);
  values[oldest] = Value(value);
  oldest = (oldest + 1) % values.size();
}

Value GatheredList::Result() const {
  document::ArrayBuilder array;
  for (size_t i = 0; i < values.size(); ++i) array.Add(values[(oldest + i) % values.size()]);
  return {document::Type::kArray, array.Finish()};
}

void GatheredSet::Add(ValueView value, document::Collation collation, int64_t* bytes) {
  *bytes -= values.bytes();
  values.Add(value, collation);
  *bytes += values.bytes();
}

Value GatheredSet::Result() const {
  document::ArrayBuilder array;
  for (size_t i = 0, offset = 0; i < values.size(); ++i) array.Add(values.Read(&offset));
  return {document::Type::kArray, array.Finish()};
}

void GatheredObject::Add(std::string_view object, int64_t* bytes) {
  for (const document::Field& field : document::Fields(object)) {
    const auto [place, is_new] = places.try_emplace(std::string(field.name), elements.size());
    if (is_new) {
      elements.emplace_back();
      *bytes += static_cast<int64_t>(2 * sizeof(std::string) + field.name.size());
    }
    std::string& element = elements[place->second];
    *bytes += static_cast<int64_t>(field.element.size()) - static_cast<int64_t>(element.size());
    element = field.element;
  }
}

Value GatheredObject::Result() const {
  document::Builder out;
  for (const std::string& element : elements) out.AppendElement(element);
  return {document::Type::kDocument, out.Finish()};
}

void GatheredRanking::Add(std::string key, ValueView value, int64_t* bytes) {
  const int64_t place = next_place++;
  if (static_cast<int64_t>(heap.size()) >= n) {
    if (key >= heap.front().key) return;
    *bytes -= EntryBytes(heap.front());
    std::ranges::pop_heap(heap, std::less<>());
    heap.pop_back();
  }
  heap.push_back({.key = std::move(key), .place = place, .value = Value(value)});
  *bytes += EntryBytes(heap.back());
  std::ranges::push_heap(heap, std::less<>());
}

std::vector<const GatheredRanking::Entry*> GatheredRanking::Sorted() const {
  std::vector<const Entry*> entries;
  entries.reserve(heap.size());
  for (const Entry& entry : heap) entries.push_back(&entry);
  std::ranges::sort(entries, [](const Entry* a, const Entry* b) { return *a < *b; });
  return entries;
}

}  // namespace terrane::query
