// Computes the entries of an index from documents.
//
//   values of an entry := the encodings (key_encoding.h) of the indexed fields, one after the other; those of descending
//                         fields with all bits inverted
//
// Entries are stored, so this format, number 1, never changes. A better one gets a new number and stays beside it:
// replicas of different versions must compute the same entries.
//
// A document has one entry, or one for each element if an indexed field is or lies in an array:
// - A missing field counts as null, an empty array as undefined.
// - Fields in the same array are taken from the same element ({items.sku: 1, items.count: 1}). Two arrays in one document
//   cannot be indexed together.
//
// Format 2 is the same, with what older programs do not know:
// - With a collation, each text is replaced by its sort key.
// - A hashed field is a number: the first 53 bits of HashValue. It must not be or lie in an array.
// - A number in a path means that element of an array, if the array has it.
// - "$**" is two values, path and value, once for each of wildcard_paths.h. The other fields must not have arrays.
// - The filter may have $in, $or, $type and any values.
//
// Format 3 adds two kinds. A document without words or locations has no entry in them:
// - Text fields together are two values, a term and its score, once for each term. The other fields must not have arrays.
// - A geo field is the number of a cell, as a timestamp, once for each cell that covers its locations.
//
// Format 4 has paths into references, such as "author.$id".
//
// From feature level 20 on, all formats take large documents: any number of entries, and values of any length (long_values.h).
//
// Immutable after Parse, thread-safe, never blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "document/changed_fields.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/index/value_types.h"
#include "document/index/wildcard_paths.h"
#include "document/search/geo_library.h"
#include "document/search/text_library.h"
#include "document/sort_order.h"

namespace terrane::document {

inline constexpr uint32_t kIndexFormat = 1;
inline constexpr uint32_t kOptionsIndexFormat = 2;
inline constexpr uint32_t kSearchIndexFormat = 3;
inline constexpr uint32_t kNewestIndexFormat = 4;
// For one document and one index, below feature level 20.
inline constexpr size_t kMaxIndexedBytes = size_t{16} * 1024;  // of one entry's values
inline constexpr size_t kMaxIndexEntries = 100'000;
// Of all those entries. An index stores this limit, because all replicas must agree, and older indexes have none within the
// two limits above.
inline constexpr uint32_t kMaxEntriesBytes = uint32_t{64} << 20;
inline constexpr size_t kSecondArrayBit = 16;  // see Entries

// The parts that stand for all fields of a text index.
inline constexpr std::string_view kTermPart = "_fts";
inline constexpr std::string_view kScorePart = "_ftsx";

// Whether a key may have this text in the place of 1 or -1.
inline bool IsKindOfIndex(std::string_view type) {
  return type == "hashed" || type == "text" || type == "2d" || type == "2dsphere";
}
// Whether this option of MongoDB's createIndexes belongs into `search_options`.
bool IsSearchOption(std::string_view name);

absl::Status CheckIndexPath(std::string_view path);

class IndexKey {
 public:
  using Part = SortOrder::Part;
  // `key` is BSON such as {customer: 1, total: -1}. With `sparse`, documents without any of the fields have no entry. With
  // `filter`, only documents that match it; it can contain values, $eq, $gt, $gte, $lt, $lte, $in, $type, {$exists: true}, $and and $or.
  // kInvalidArgument names the field or operator.
  static absl::StatusOr<IndexKey> Parse(std::string_view key, bool sparse = false, std::string_view filter = "",
                                        std::string_view collation = "", std::string_view wildcard_projection = "",
                                        std::string_view search_options = "", Libraries libraries = UsualLibraries());
  // For a v1::Index.
  template <typename Definition>
  static absl::StatusOr<IndexKey> Of(const Definition& index, Libraries libraries) {
    return Parse(index.key(), index.sparse(), index.filter(), index.collation(), index.wildcard_projection(),
                 index.search_options(), libraries);
  }
  // The same with the libraries that give its fingerprint, if this process has them.
  template <typename Definition>
  static absl::StatusOr<IndexKey> Of(const Definition& index) {
    if (UsualLibraries() == Libraries::kOld) {
      absl::StatusOr<IndexKey> old = Of(index, Libraries::kOld);
      if (old.ok() && old->Fingerprint() == index.fingerprint()) return old;
    }
    return Of(index, Libraries::kOwn);
  }
  // Gives that v1::Index its key and search options as MongoDB lists them.
  template <typename Definition>
  void Normalize(Definition* index) const {
    index->set_key(listed_key_);
    index->set_search_options(listed_options_);
  }

  // Call these three before the key is shared.
  // Adds `_id` as the last part of a plain index that lacks it, so that equal values come in its order.
  void EndWithId();
  // 0: no limit.
  void LimitEntries(size_t bytes) { max_entries_bytes_ = bytes; }
  void TakeLargeDocuments(bool takes) { takes_large_ = takes; }  // by default it does

  const std::vector<Part>& parts() const { return parts_; }
  // Without the part that EndWithId has added.
  std::span<const Part> declared_parts() const {
    return std::span(parts_).first(parts_.size() - (has_added_id_ ? 1 : 0));
  }
  bool has_added_id() const { return has_added_id_; }
  bool sparse() const { return sparse_; }
  const std::optional<Filter>& filter() const { return filter_; }
  Collation collation() const { return collation_; }
  // The first format that has all this.
  uint32_t format() const { return has_references_ ? kNewestIndexFormat : format_; }
  enum class Kind { kPlain, kHashed, kWildcard, kText, kGeo };
  Kind kind() const { return kind_; }
  // The first part that is not plain.
  size_t special_part() const { return special_part_; }
  const WildcardPaths& wildcard() const { return wildcard_; }
  const TextFields& text() const { return text_; }
  const Grid& grid() const { return grid_; }
  // Bit i: part i has terms, scores or cells.
  uint32_t derived_parts() const { return derived_parts_; }
  std::optional<size_t> GeoPartOf(std::string_view path) const;
  // Of what the libraries compute for the entries.
  uint64_t Fingerprint() const;
  // What a hashed part stores for a value, whose texts are sort keys already.
  static Value Hashed(ValueView value);
  // "customer_1_total_-1"
  const std::string& DefaultName() const { return default_name_; }
  // The values of an entry as BSON. Numbers may have other types than in the document.
  std::string Decode(std::string_view values) const;
  // The same for people: {"customer": "c-17", "total": 12.5}.
  std::string Describe(std::string_view values) const;

  struct Entries {
    std::vector<std::string> values;  // in order, each once
    // Bit i: field i is or lies in an array. Bit kSecondArrayBit + i: its path has a second array. An index with more
    // fields than that has only the first kind. A wildcard index has the bits of WildcardPaths. The bit of a geo
    // field says that it has a cell that is no leaf.
    uint32_t array_fields = 0;
    ValueTypes types = 0;  // only of a plain index
  };
  // kInvalidArgument: the document cannot be indexed; the message names the field.
  absl::StatusOr<Entries> EntriesOf(std::string_view document) const;
  // The same for declared_parts().
  absl::StatusOr<Entries> DeclaredEntriesOf(std::string_view document) const;
  // The encoding that a shortened value in an entry of this document stands for. Neither is inverted. Empty: there is none.
  std::string WholeValue(std::string_view document, std::string_view shortened) const;
  // True if EntriesOf is certain to be the same for both versions. Much cheaper than that.
  bool SeesNoChange(const ChangedFields& changed) const;

 private:
  class Entry;
  absl::Status AddPart(const Field& field, std::string_view wildcard_projection);
  absl::StatusOr<Entries> EntriesOf(std::string_view document, std::span<const Part> parts) const;
  void NoteRead(std::string_view path);
  void NoteReadsOfFilter(std::string_view filter);
  // Whether the entries may depend on this field of a document's top level.
  bool MayRead(const Field& field) const;
  // search_parts.cc
  absl::Status AddSearchPart(const Field& field);
  absl::Status AddTextPart(std::string_view path);
  absl::Status SetSearchOptions(std::string_view options);

  std::vector<Part> parts_;
  bool sparse_ = false;
  std::optional<Filter> filter_;
  Collation collation_;
  uint32_t format_ = kIndexFormat;  // apart from references
  bool has_references_ = false;
  bool takes_large_ = true;
  bool has_added_id_ = false;
  Kind kind_ = Kind::kPlain;
  size_t special_part_ = 0;
  size_t max_entries_bytes_ = kMaxEntriesBytes;
  WildcardPaths wildcard_;
  TextFields text_;
  Grid grid_;
  uint32_t derived_parts_ = 0;
  std::vector<std::string> read_names_;  // the first components of all paths without a wildcard
  std::string default_name_;
  std::string listed_key_;
  std::string listed_options_;
};

}  // namespace terrane::document
