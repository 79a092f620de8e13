// Lets several stages work on a few fields of a large document, without copying the others:
//
//   std::string_view small = shared.Split(document);
//   ... stages make one or many documents of `small` ...
//   std::string_view whole = shared.Join(each_of_them);
//
// Split leaves out the fields that no stage needs. Those that are only needed after Join stay where they are, and a short
// element stands for each series of them. The stages must pass on the fields that they do not name.
//
// Pure; not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "document/projection/field_set.h"

namespace terrane::document {

// Frees a buffer unless it is small. Nothing counts the memory that a stage keeps between two documents.
inline void ReleaseIfLarge(std::string* buffer) {
  constexpr size_t kMostKeptBytes = size_t{16} << 10;
  if (buffer->capacity() > kMostKeptBytes) std::string().swap(*buffer);
}

class SharedDocument {
 public:
  // The stages read or change only the fields `worked`. `later` are needed after them.
  SharedDocument(FieldSet worked, FieldSet later)
      : worked_(std::move(worked)), later_(std::move(later)), needs_others_(!worked_.HasAllOf(later_)) {}

  // The result has the field of search/meta.h, and may have others that it need not. It is valid until Release or the next
  // Split, and so must `document` be.
  std::string_view Split(std::string_view document);
  // The result is valid as long as `changed`, and until the next call of any function.
  std::string_view Join(std::string_view changed);
  // Frees large buffers.
  void Release();

  // How many bytes were written so far.
  size_t copied_bytes() const { return copied_bytes_; }

 private:
  static constexpr size_t kNowhere = std::string::npos;
  // Elements of the document that follow each other.
  struct Series {
    std::string_view bytes;
    bool is_aside = false;
    size_t place = kNowhere;  // where joined_ has them
  };

  // The type and name of an element, with what follows from them.
  struct Head {
    static constexpr int16_t kDropped = -1, kAside = -2;
    bool Begins(std::string_view elements) const;

    // Its bytes, and which bits of the words those are. The default begins nothing.
    std::array<uint64_t, 3> words{1};
    std::array<uint64_t, 3> mask{};
    uint32_t size = 0;
    uint32_t element_size = 0;  // 0: it depends on the value
    int16_t use = kDropped;     // or the place among the worked fields
  };

  Head ReadHead(std::string_view elements) const;
  void FindSeries(std::string_view document);
  void AddElement(std::string_view element, bool is_aside);
  // Null: the element stands for itself.
  Series* SeriesOf(std::string_view element);
  // Where a document with so many bytes before the largest series, and so many in all, begins in joined_.
  size_t PlaceInJoined(size_t before, size_t size);

  const FieldSet worked_;
  const FieldSet later_;
  const bool needs_others_;  // than the worked fields
  // Of the last document. Most documents have the same fields in the same order, and checking a head is faster than reading it.
  std::vector<Head> heads_;
  std::vector<Series> series_;
  size_t aside_bytes_ = 0;  // 0: Join has nothing to do
  size_t largest_ = 0;      // of the series that are aside
  std::string small_;
  // The largest series keeps its place here from one Join to the next, and the rest is written around it.
  std::string joined_;
  size_t place_of_largest_ = kNowhere;
  size_t copied_bytes_ = 0;
};

}  // namespace terrane::document
