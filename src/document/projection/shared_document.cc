#include "document/projection/shared_document.h"

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <cstring>
#include <optional>

#include "document/bytes.h"
#include "document/element_scan.h"
#include "document/search/meta.h"
#include "document/value.h"

namespace terrane::document {
namespace {

// Fewer bytes are copied faster than they are left out or shared.
constexpr size_t kLeastSplitBytes = 128;
constexpr size_t kLeastSharedBytes = 256;
constexpr size_t kBytesAroundElements = sizeof(uint32_t) + 1;
constexpr size_t kMostKnownHeads = 512;
// An int with the name ".", which no path has. The number of a series follows.
constexpr std::string_view kHeadOfStandIn("\x10.\0", 3);

}  // namespace

void SharedDocument::AddElement(std::string_view element, bool is_aside) {
  if (is_aside) aside_bytes_ += element.size();
  if (series_.empty() || series_.back().is_aside != is_aside || series_.back().bytes.end() != element.begin()) {
    series_.push_back({.bytes = element, .is_aside = is_aside});
    return;
  }
  std::string_view& last = series_.back().bytes;
  last = {last.data(), last.size() + element.size()};
}

inline bool SharedDocument::Head::Begins(std::string_view elements) const {
  if (elements.size() < sizeof(words)) return false;
  const auto differs = [&](size_t i) {
    return (LoadLittle<uint64_t>(elements, i * sizeof(uint64_t)) & mask[i]) ^ words[i];
  };
  return (differs(0) | differs(1) | differs(2)) == 0;
}

SharedDocument::Head SharedDocument::ReadHead(std::string_view elements) const {
  Head head{.size = static_cast<uint32_t>(EndOfName(elements) + 1)};
  const ValueShape shape = kValueShapes[static_cast<uint8_t>(elements.front())];
  if (shape.is_known && !shape.has_length) head.element_size = head.size + shape.fixed;
  const std::string_view name(elements.data() + 1, head.size - 2);
  if (const std::optional<size_t> place = worked_.PlaceOf(name)) {
    head.use = static_cast<int16_t>(*place);
  } else if (needs_others_ && later_.Has(name)) {
    head.use = Head::kAside;
  }
  if (head.size > sizeof(head.words) || elements.size() < sizeof(head.words)) return head;
  for (size_t i = 0, at = 0; at < head.size; ++i, at += sizeof(uint64_t)) {
    head.mask[i] = UINT64_MAX >> 8 * (sizeof(uint64_t) - std::min(sizeof(uint64_t), head.size - at));
    head.words[i] = LoadLittle<uint64_t>(elements, at) & head.mask[i];
  }
  return head;
}

void SharedDocument::FindSeries(std::string_view document) {
  std::string_view rest = document.substr(sizeof(uint32_t), document.size() - kBytesAroundElements);
  if (const std::string_view meta = MetaOf(document); !meta.empty()) {
    AddElement(meta, false);
    rest.remove_prefix(meta.size());
  }
  // If only the worked fields are needed, the search ends with the last of them.
  std::bitset<FieldSet::kMostNames> seen;
  for (size_t missing = worked_.names().size(), number = 0; !rest.empty() && (missing > 0 || needs_others_);) {
    if (number == heads_.size()) heads_.emplace_back();
    Head& head = heads_[number];
    if (number + 1 < kMostKnownHeads) ++number;
    if (!head.Begins(rest)) head = ReadHead(rest);
    size_t size = head.element_size;
    if (size == 0 && head.size <= rest.size()) {
      const std::string_view after(rest.data() + head.size, rest.size() - head.size);
      size =
          head.size + std::min(rest.size(), SizeOfValue(static_cast<Type>(static_cast<uint8_t>(rest.front())), after));
    }
    if (size == 0 || size > rest.size()) return;
    const std::string_view element(rest.data(), size);
    rest.remove_prefix(size);
    if (head.use == Head::kDropped) continue;
    AddElement(element, head.use == Head::kAside);
    if (head.use == Head::kAside || seen[static_cast<size_t>(head.use)]) continue;
    seen[static_cast<size_t>(head.use)] = true;
    --missing;
  }
}

std::string_view SharedDocument::Split(std::string_view document) {
  series_.clear();
  aside_bytes_ = 0;
  place_of_largest_ = kNowhere;
  if (document.size() < kLeastSplitBytes || worked_.is_all()) return document;
  FindSeries(document);
  if (aside_bytes_ < kLeastSharedBytes) aside_bytes_ = 0;
  size_t kept = kBytesAroundElements;
  for (const Series& series : series_) kept += series.bytes.size();
  if (aside_bytes_ == 0 && kept == document.size()) return document;

  small_.clear();
  OpenDocument(&small_);
  size_t most = 0;
  for (size_t i = 0; i < series_.size(); ++i) {
    const std::string_view bytes = series_[i].bytes;
    if (aside_bytes_ == 0 || !series_[i].is_aside) {
      small_.append(bytes);
      continue;
    }
    AppendLittle(static_cast<uint32_t>(i), &small_.append(kHeadOfStandIn));
    if (bytes.size() <= most) continue;
    most = bytes.size();
    largest_ = i;
  }
  CloseDocument(0, &small_);
  copied_bytes_ += small_.size();
  return small_;
}

SharedDocument::Series* SharedDocument::SeriesOf(std::string_view element) {
  if (!element.starts_with(kHeadOfStandIn)) return nullptr;
  return &series_.at(LoadLittle<uint32_t>(element, kHeadOfStandIn.size()));
}

size_t SharedDocument::PlaceInJoined(size_t before, size_t size) {
  const bool is_first = place_of_largest_ == kNowhere;
  if (is_first || before > place_of_largest_ || place_of_largest_ - before + size > joined_.size()) {
    // With this room on both sides, the largest series moves again only when the rest has doubled.
    const size_t room = is_first ? 0 : size - series_[largest_].bytes.size();
    if (joined_.size() < size + 2 * room) joined_.resize(size + 2 * room);
    place_of_largest_ = room + before;
  }
  return place_of_largest_ - before;
}

std::string_view SharedDocument::Join(std::string_view changed) {
  if (aside_bytes_ == 0) return changed;
  size_t size = sizeof(uint32_t);
  size_t before = 0;
  for (const Field& field : Fields(changed)) {
    const Series* const series = SeriesOf(field.element);
    if (series == &series_[largest_]) before = size;
    size += series != nullptr ? series->bytes.size() : field.element.size();
  }
  Require(before > 0, "stages pass on the fields that they do not name");
  const auto whole = static_cast<uint32_t>(++size);
  const size_t begin = PlaceInJoined(before, size);
  std::memcpy(&joined_[begin], &whole, sizeof(whole));
  size_t at = begin + sizeof(whole);
  for (const Field& field : Fields(changed)) {
    Series* const series = SeriesOf(field.element);
    const std::string_view bytes = series != nullptr ? series->bytes : field.element;
    if (series == nullptr || std::exchange(series->place, at) != at)
      copied_bytes_ += bytes.copy(&joined_[at], bytes.size());
    at += bytes.size();
  }
  joined_[at] = '\0';
  return {&joined_[begin], size};
}

void SharedDocument::Release() {
  ReleaseIfLarge(&small_);
  ReleaseIfLarge(&joined_);
}

}  // namespace terrane::document
