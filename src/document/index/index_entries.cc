// Computes the entries of a document.
#include <algorithm>
#include <span>

#include "absl/container/inlined_vector.h"
#include "common/status.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"

namespace terrane::document {
namespace {

// Where an indexed field stands while the document is searched for it.
struct FieldPlace {
  FieldPlace(std::string_view whole, std::string_view path) : document(whole), rest(path) {}

  std::string_view document;       // in which to look for `rest`
  std::string_view rest;           // of the path
  std::optional<ValueView> value;  // set: found
  bool missing = false;
  bool is_in_element = false;
  std::optional<std::string_view> array;  // the search has met this array; `rest` applies to its elements

  // Continues until the field is found or missing, or there is an array.
  void Walk() {
    while (!value && !missing && !array) {
      const size_t dot = rest.find('.');
      const std::optional<ValueView> next = FindDirect(document, rest.substr(0, dot));
      rest = dot == rest.npos ? std::string_view() : rest.substr(dot + 1);
      if (next && next->type() == Type::kArray) {
        array = next->AsDocument();
      } else if (next && rest.empty()) {
        value = next;
      } else if (next && next->type() == Type::kDocument) {
        document = next->AsDocument();
      } else {
        missing = true;
      }
    }
  }

  void Enter(ValueView element) {
    array.reset();
    is_in_element = true;
    if (rest.empty()) {
      value = element;
    } else if (element.type() == Type::kDocument) {
      document = element.AsDocument();
    } else {
      missing = true;
    }
  }
};
using FieldPlaces = absl::InlinedVector<FieldPlace, 3>;

}  // namespace

// Collects the entries of one document.
class IndexKey::Entry {
 public:
  Entry(const IndexKey* index, Entries* out) : index_(*index), out_(*out) {}

  absl::Status Add(FieldPlaces& places) {
    const FieldPlace* in_array = nullptr;
    for (FieldPlace& place : places) {
      place.Walk();
      if (!place.array) continue;
      if (in_array != nullptr && in_array->array->data() != place.array->data()) {
        return InvalidArgument("the fields '", PathOf(places, *in_array), "' and '", PathOf(places, place),
                               "' are in two arrays, which cannot be indexed together");
      }
      in_array = &place;
      const uint32_t bit = uint32_t{1} << (&place - places.data());
      out_.array_fields |= place.is_in_element && places.size() <= kSecondArrayBit ? bit << kSecondArrayBit : bit;
    }
    if (in_array == nullptr) return AddValues(places);
    out_.values.reserve(8);
    const std::string_view array = *in_array->array;
    const auto enter = [&](ValueView element) {
      FieldPlaces inside = places;
      for (FieldPlace& place : inside) {
        if (place.array) place.Enter(element);
      }
      return Add(inside);
    };
    const Fields elements(array);
    if (elements.begin() == elements.end()) return enter(ValueView(Type::kUndefined, ""));
    for (const Field& element : elements) TERRANE_RETURN_IF_ERROR(enter(element.value));
    return absl::OkStatus();
  }

 private:
  const std::string& PathOf(const FieldPlaces& places, const FieldPlace& place) const {
    return index_.parts_[static_cast<size_t>(&place - places.data())].path;
  }

  absl::Status AddValues(const FieldPlaces& places) {
    const bool nothing = std::ranges::all_of(places, [](const FieldPlace& place) { return place.missing; });
    if (index_.sparse_ && nothing) return absl::OkStatus();
    std::string values;
    for (size_t i = 0; i < places.size(); ++i) {
      const size_t begin = values.size();
      AppendKey(places[i].value.value_or(ValueView()), &values);
      if (values.size() > kMaxIndexedBytes) {
        return InvalidArgument("the value of field '", index_.parts_[i].path,
                               "' is too long for an index: with it, an entry ", "has ", values.size(),
                               " bytes, and the limit is ", kMaxIndexedBytes);
      }
      if (!index_.parts_[i].descending) continue;
      for (char& byte : std::span(values).subspan(begin)) byte = static_cast<char>(~byte);
    }
    if (out_.values.size() == kMaxIndexEntries) {
      return InvalidArgument("the array of an indexed field has more than ", kMaxIndexEntries, " elements");
    }
    out_.values.push_back(std::move(values));
    return absl::OkStatus();
  }

  const IndexKey& index_;
  Entries& out_;
};

absl::StatusOr<IndexKey::Entries> IndexKey::EntriesOf(std::string_view document) const {
  Entries entries;
  if (filter_ && !filter_->Matches(document)) return entries;
  FieldPlaces places;
  for (const Part& part : parts_) places.emplace_back(document, part.path);
  TERRANE_RETURN_IF_ERROR(Entry(this, &entries).Add(places));
  if (entries.values.size() > 1) {
    std::ranges::sort(entries.values);
    entries.values.erase(std::unique(entries.values.begin(), entries.values.end()), entries.values.end());
  }
  return entries;
}

}  // namespace terrane::document
