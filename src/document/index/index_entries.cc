// Computes the entries of a document.
#include <algorithm>
#include <ranges>
#include <span>

#include "absl/container/inlined_vector.h"
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/index/index_key.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "document/update/update_tree.h"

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
  bool is_at_position = false;
  bool is_ambiguous = false;
  std::optional<std::string_view> array;  // the search has met this array; `rest` applies to its elements

  // Continues until the field is found or missing, or there is an array.
  void Walk() {
    while (!value && !missing && !array) {
      const size_t dot = rest.find('.');
      const std::optional<ValueView> next = FindDirect(document, rest.substr(0, dot));
      rest = dot == rest.npos ? std::string_view() : rest.substr(dot + 1);
      if (next && next->type() == Type::kArray && NamesPositionIn(next->AsDocument())) {
        document = next->AsDocument();
        is_at_position = true;
      } else if (next && next->type() == Type::kArray) {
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

  bool NamesPositionIn(std::string_view elements) {
    const std::string_view name = rest.substr(0, rest.find('.'));
    if (!ParseIndex(name) || !FindDirect(elements, name)) return false;
    for (const Field& element : Fields(elements))
      is_ambiguous =
          is_ambiguous || (element.value.type() == Type::kDocument && FindDirect(element.value.AsDocument(), name));
    return true;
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

  // Before AddDocument: lets `whole` get the encoding of this shortened value.
  void Seek(std::string_view shortened, std::string* whole) {
    sought_ = shortened;
    whole_ = whole;
  }

  absl::Status AddDocument(std::string_view document, std::span<const Part> parts) {
    FieldPlaces places;
    for (const Part& part : parts) places.emplace_back(document, part.path);
    if (index_.kind_ == Kind::kWildcard) return AddWildcard(places, document);
    if (index_.kind_ == Kind::kText) return AddTerms(places, document);
    return index_.kind_ == Kind::kGeo ? AddCells(places, document) : Add(places);
  }

 private:
  struct CellsOfPart {
    size_t part = 0;
    std::vector<Cell> cells;
  };

  absl::Status Add(FieldPlaces& places) {
    const FieldPlace* in_array = nullptr;
    for (FieldPlace& place : places) {
      place.Walk();
      if (!place.array && !place.is_at_position) continue;
      TERRANE_RETURN_IF_ERROR(CheckArray(places, place));
      if (!place.array) {
        out_.array_fields |= uint32_t{1} << (&place - places.data());
        continue;
      }
      // A geo index has each combination of the elements of two arrays.
      if (in_array != nullptr && in_array->array->data() != place.array->data() && index_.kind_ != Kind::kGeo) {
        return InvalidArgument("the fields '", PathOf(places, *in_array), "' and '", PathOf(places, place),
                               "' are in two arrays, which cannot be indexed together");
      }
      in_array = &place;
      const uint32_t bit = uint32_t{1} << (&place - places.data());
      out_.array_fields |= place.is_in_element && places.size() <= kSecondArrayBit ? bit << kSecondArrayBit : bit;
    }
    if (in_array == nullptr) return AddValues(places, "");
    out_.values.reserve(8);
    const std::string_view array = *in_array->array;
    const auto enter = [&](ValueView element) {
      FieldPlaces inside = places;
      for (FieldPlace& place : inside) {
        if (place.array && place.array->data() == array.data()) place.Enter(element);
      }
      return Add(inside);
    };
    const Fields elements(array);
    if (elements.begin() == elements.end()) return enter(ValueView(Type::kUndefined, ""));
    for (const Field& element : elements) TERRANE_RETURN_IF_ERROR(enter(element.value));
    return absl::OkStatus();
  }

  absl::Status AddWildcard(FieldPlaces& places, std::string_view document) {
    FieldPlace& wildcard = places[index_.special_part_];
    wildcard.value.emplace();
    TERRANE_RETURN_IF_ERROR(WalkWithoutArrays(places));
    const auto add = [&](std::string_view path, ValueView value) {
      wildcard.value = value;
      return AddValues(places, path);
    };
    return index_.wildcard_.Visit(document, index_.collation_, add, &out_.array_fields);
  }

  absl::Status AddTerms(FieldPlaces& places, std::string_view document) {
    if (text_library == nullptr) return InvalidArgument("only servers compute the entries of a text index");
    FieldPlace &term = places[index_.special_part_], &score = places[index_.special_part_ + 1];
    term.value = score.value = ValueView();
    TERRANE_RETURN_IF_ERROR(WalkWithoutArrays(places));
    TERRANE_ASSIGN_OR_RETURN(const std::vector<ScoredTerm> terms, text_library->terms_of(index_.text_, document));
    if (terms.size() > kMaxIndexEntries && !index_.takes_large_)
      return Invalid(ErrorKind::kIndexEntryTooLarge, "the text fields have more than ", kMaxIndexEntries,
                     " different words");
    out_.values.reserve(terms.size());
    for (const ScoredTerm& one : terms) {
      const Value text = Value::String(one.term), number = Value::Double(one.score);
      term.value = text.view();
      score.value = number.view();
      TERRANE_RETURN_IF_ERROR(AddValues(places, ""));
    }
    return absl::OkStatus();
  }

  absl::Status AddCells(FieldPlaces& places, std::string_view document) {
    if (geo_library == nullptr) return InvalidArgument("only servers compute the entries of a geo index");
    absl::InlinedVector<CellsOfPart, 1> all;
    bool has_cells = false;
    for (size_t i = 0; i < places.size(); ++i) {
      if ((index_.derived_parts_ >> i & 1U) == 0) continue;
      auto cells = geo_library->cells_of(index_.grid_, document, index_.parts_[i].path);
      // Applications search for MongoDB's words.
      if (!cells.ok())
        return Invalid(ErrorKind::kBadGeometry, "Can't extract geo keys of field '", index_.parts_[i].path,
                       "': ", MessageOf(cells.status()));
      if (!std::ranges::all_of(*cells, &Cell::is_leaf)) out_.array_fields |= 1U << i;
      has_cells = has_cells || !cells->empty();
      all.push_back({i, *std::move(cells)});
    }
    return has_cells ? AddCombinations(places, all) : absl::OkStatus();
  }

  absl::Status AddCombinations(FieldPlaces& places, std::span<const CellsOfPart> left) {
    if (left.empty()) return Add(places);
    const auto add = [&](ValueView value) {
      places[left[0].part].value = value;
      return AddCombinations(places, left.subspan(1));
    };
    for (const Cell cell : left[0].cells) TERRANE_RETURN_IF_ERROR(add(cell.ToValue()));
    return left[0].cells.empty() ? add(ValueView()) : absl::OkStatus();
  }

  absl::Status WalkWithoutArrays(FieldPlaces& places) const {
    for (FieldPlace& place : places) {
      place.Walk();
      if (place.array || place.is_at_position) TERRANE_RETURN_IF_ERROR(CheckArray(places, place));
    }
    return absl::OkStatus();
  }

  const std::string& PathOf(const FieldPlaces& places, const FieldPlace& place) const {
    return index_.parts_[static_cast<size_t>(&place - places.data())].path;
  }

  absl::Status CheckArray(const FieldPlaces& places, const FieldPlace& place) const {
    const std::string& path = PathOf(places, place);
    if (index_.kind_ == Kind::kHashed)
      return Invalid(ErrorKind::kHashedArray, "field '", path, "' has an array, which a hashed index cannot hold");
    if (index_.kind_ == Kind::kWildcard)
      return InvalidArgument("field '", path, "' has an array, which an index cannot hold beside a wildcard");
    if (index_.kind_ == Kind::kText)
      return InvalidArgument("field '", path, "' has an array, which an index cannot hold beside text fields");
    if (!place.is_ambiguous) return absl::OkStatus();
    return Invalid(ErrorKind::kAmbiguousPosition, "a number in the path '", path,
                   "' means both a position in an array and a field of its elements");
  }

  absl::Status AddValues(const FieldPlaces& places, std::string_view wildcard_path) {
    const bool nothing =
        std::ranges::all_of(places | std::views::take(index_.declared_parts().size()), &FieldPlace::missing);
    if (index_.sparse_ && nothing) return absl::OkStatus();
    std::string values;
    for (size_t i = 0; i < places.size(); ++i) {
      const Kind kind = i == index_.special_part_ ? index_.kind_ : Kind::kPlain;
      if (kind == Kind::kWildcard) {
        const size_t path = values.size();
        AppendKey(Value::String(wildcard_path), &values);
        if (index_.takes_large_) ShortenValue(path, &values);
      }
      const size_t begin = values.size();
      const ValueView value = places[i].value.value_or(ValueView());
      if (kind == Kind::kHashed) {
        AppendKey(Hashed(index_.collation_.Fold(value)), &values);
      } else {
        (kind == Kind::kPlain ? index_.collation_ : Collation()).AppendKey(value, &values);
      }
      if (index_.kind_ == Kind::kPlain) out_.types |= TypesOfValue(value, i);
      if (values.size() > kMaxIndexedBytes) TERRANE_RETURN_IF_ERROR(TakeLongValue(i, begin, &values));
      if (!index_.parts_[i].descending) continue;
      for (char& byte : std::span(values).subspan(begin)) byte = static_cast<char>(~byte);
    }
    return Keep(std::move(values));
  }

  absl::Status TakeLongValue(size_t part, size_t begin, std::string* values) {
    if (!index_.takes_large_) {
      return Invalid(ErrorKind::kIndexEntryTooLarge, "the value of field '", index_.parts_[part].path,
                     "' is too long for an index: with it, an entry has ", values->size(), " bytes, and the limit is ",
                     kMaxIndexedBytes, " until `terrane upgrade finish`");
    }
    is_large_ = true;
    const std::string whole = whole_ != nullptr ? values->substr(begin) : "";
    ShortenValue(begin, values);
    if (whole_ != nullptr && std::string_view(*values).substr(begin) == sought_) *whole_ = whole;
    return absl::OkStatus();
  }

  absl::Status Keep(std::string values) {
    if (out_.values.size() == kMaxIndexEntries) {
      // The cells of several locations multiply, so MongoDB has this limit for them too.
      if (!index_.takes_large_ || index_.kind_ == Kind::kGeo) {
        return Invalid(ErrorKind::kIndexEntryTooLarge, "the array of an indexed field has more than ", kMaxIndexEntries,
                       " elements");
      }
      is_large_ = true;
    }
    bytes_ += values.size();
    const size_t most = index_.max_entries_bytes_ == 0 && is_large_ ? kMaxEntriesBytes : index_.max_entries_bytes_;
    if (most != 0 && bytes_ > most) {
      return Invalid(ErrorKind::kIndexEntryTooLarge, "the index entries of the document take more than ", most >> 20,
                     " MiB, because each element of an array repeats the other fields of ", index_.default_name_);
    }
    out_.values.push_back(std::move(values));
    return absl::OkStatus();
  }

  const IndexKey& index_;
  Entries& out_;
  size_t bytes_ = 0;
  bool is_large_ = false;
  std::string_view sought_;
  std::string* whole_ = nullptr;
};

bool IndexKey::MayRead(const Field& field) const {
  const std::string_view name = field.name.substr(0, field.name.find('.'));
  if (std::ranges::find(read_names_, name) != read_names_.end()) return true;
  if (kind_ == Kind::kWildcard) return wildcard_.MayCoverWithin(name);
  return kind_ == Kind::kText && text_.weights.contains("$**") && !field.value.IsNumber() &&
         field.value.type() != Type::kDate && field.value.type() != Type::kBool;
}

bool IndexKey::SeesNoChange(const ChangedFields& changed) const {
  const auto is_read = [this](const Field& field) { return MayRead(field); };
  for (auto old = changed.before.begin(), now = changed.after.begin();; ++old, ++now) {
    old = std::find_if(old, changed.before.end(), is_read);
    now = std::find_if(now, changed.after.end(), is_read);
    if (old == changed.before.end() || now == changed.after.end())
      return old == changed.before.end() && now == changed.after.end();
    if (old->element != now->element) return false;
  }
}

absl::StatusOr<IndexKey::Entries> IndexKey::EntriesOf(std::string_view document) const {
  return EntriesOf(document, parts_);
}

absl::StatusOr<IndexKey::Entries> IndexKey::DeclaredEntriesOf(std::string_view document) const {
  return EntriesOf(document, declared_parts());
}

absl::StatusOr<IndexKey::Entries> IndexKey::EntriesOf(std::string_view document, std::span<const Part> parts) const {
  Entries entries;
  if (filter_ && !filter_->Matches(document)) return entries;
  TERRANE_RETURN_IF_ERROR(Entry(this, &entries).AddDocument(document, parts));
  if (entries.values.size() > 1) {
    std::ranges::sort(entries.values);
    entries.values.erase(std::unique(entries.values.begin(), entries.values.end()), entries.values.end());
  }
  return entries;
}

std::string IndexKey::WholeValue(std::string_view document, std::string_view shortened) const {
  Entries entries;
  Entry entry(this, &entries);
  std::string whole;
  entry.Seek(shortened, &whole);
  return entry.AddDocument(document, parts_).ok() ? whole : "";
}

}  // namespace terrane::document
