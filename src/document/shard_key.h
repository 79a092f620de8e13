// Encodes shard keys and finds the keys that a filter may match. The encoded key decides where a document is stored.
//
//   encoded shard key := the encodings (key_encoding.h) of the key's fields, one after the other
//   hashed field      := 8 bytes, big endian: XXH3-64 of the value's encoding (so 7 and 7.0 go to the same place)
//
// A collection that is spread by a hash has the pattern {_id: "spread"} or {field: "spread", _id: 1}. Applications do not know
// such a key, so it takes every document: a missing or undefined field counts as null, and an array has the hash 0.
//
// Chunks are ranges of encoded keys. No encoded key is a prefix of another one of the same pattern. If the hashes of
// two values are the same, their documents have the same encoded key and differ only in `_id`. Immutable after Parse,
// pure, thread-safe, never blocks.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "document/filter.h"
#include "document/value.h"

namespace terrane::document {

inline constexpr size_t kHashBytes = 8;  // size of an encoded hashed field
// MaxKey in the hashed field of a bound. It follows all keys with any hash there, because no encoding begins with 0xFF.
inline constexpr std::string_view kAfterAllHashes = "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF";

// In the key of a spread, the hash of a field that is or lies in an array. No other value has it.
inline constexpr std::string_view kHashOfArrays("\0\0\0\0\0\0\0\0", kHashBytes);
KeyRange KeysOfArrays();

// The only field in the key of a capped collection. No document has it: the shard gives each new one a greater key.
inline constexpr std::string_view kInsertionField = "\x01insertion";

// The keys that must be visited to find everything that a filter may match.
struct Targets {
  // Set if the filter allows only one shard key. `ranges` then contains the range of this key.
  std::optional<std::string> shard_key;
  // The encoded `_id`, if the filter names exactly one.
  std::optional<std::string> id;
  // The encoded `_id`s that can match, in order and each once. nullopt: the filter does not list them.
  std::optional<std::vector<std::string>> ids;
  // Ranges of encoded shard keys, in order and without overlaps. They contain the keys of all matching documents. Empty
  // if nothing can match. One unlimited range if the filter says nothing about the shard key.
  std::vector<KeyRange> ranges;
};

class ShardKeyPattern {
 public:
  // {_id: "hashed"}
  ShardKeyPattern();

  // `spec` is BSON such as {customer: 1}, {customer: "hashed"}, {customer: "hashed", order: 1} or {"address.zip": 1,
  // _id: 1}. kInvalidArgument: there is no field or more than 16; a value is neither 1 nor "hashed"; two fields are
  // hashed; a part of a path is empty or begins with $; or two paths overlap.
  static absl::StatusOr<ShardKeyPattern> Parse(std::string_view spec);

  // For a spread by the hash of this field, which may be `_id`. Errors are those of Parse.
  static absl::StatusOr<ShardKeyPattern> OfSpread(std::string_view field);

  // Whether it is the key of a spread by a hash. Matches must then be put into the order of `_id`.
  bool is_spread() const { return is_spread_; }
  bool is_spread_by_field() const { return is_spread_ && paths_.size() > 1; }
  // Whether a filter on the field of the spread can match in KeysOfArrays(). By default it can.
  bool has_arrays() const { return is_spread_by_field() && !omits_arrays_; }
  bool omits_arrays() const { return is_spread_by_field() && omits_arrays_; }
  void OmitArrays() { omits_arrays_ = true; }
  // The paths that applications know as their shard key. A replacement keeps these fields.
  std::span<const std::string> visible_paths() const { return std::span(paths_).last(is_spread_ ? 1 : paths_.size()); }
  // Whether the order of the keys in these ranges is what applications expect of matches without a sort.
  bool IsNaturalOrder(std::span<const KeyRange> ranges) const;

  // The spec as BSON, and as text for people: {"customer": "hashed"}.
  const std::string& spec() const { return spec_; }
  std::string ToString() const;

  // Whether the first field is hashed. Then the keys spread evenly, whatever the values are.
  bool hashed() const { return hashed_field_ == size_t{0}; }
  // Its place in paths().
  std::optional<size_t> hashed_field() const { return hashed_field_; }
  // Whether the first fields are those of `other`, and are hashed alike. Then its bounds are bounds of this key too.
  bool BeginsWith(const ShardKeyPattern& other) const;
  const std::vector<std::string>& paths() const { return paths_; }
  // Whether a change of the field at `path` can change the shard key. It can if one of the two lies in the other.
  bool DependsOn(std::string_view path) const;

  // The encoding of the value of field paths()[index].
  std::string EncodeField(size_t index, ValueView value) const;

  // kInvalidArgument names a field that is missing, is or lies in an array, or is a regular expression or undefined.
  // Does not check `_id`.
  absl::StatusOr<std::string> EncodeFromDocument(std::string_view doc) const;
  // The same, but a missing field counts as null.
  absl::StatusOr<std::string> EncodeWithNulls(std::string_view doc) const;
  // Then both give the key null, which a document has until its shard stores it.
  bool by_insertion() const { return paths_[0] == kInsertionField; }

  // Encodes a bound of a chunk. `bound` contains the key's fields in order. The last ones may be missing, which means
  // the smallest key that begins so. A hashed field is {$hash: "8000000000000000"}, or a value, which is then hashed.
  // MinKey and MaxKey lie before and after all hashes. kInvalidArgument names the wrong field.
  absl::StatusOr<std::string> EncodeBound(std::string_view bound) const;

  // The encoded key or bound as text for people, in the form that EncodeBound reads: {"customer": {"$hash":
  // "8000000000000000"}}. "{}" for the smallest bound. Hex digits if the bytes are not an encoded key.
  std::string DescribeKey(std::string_view encoded) const;

  Targets FilterTargets(const Filter& filter) const;

  // Returns n - 1 bounds, in order, that divide the key space into n chunks of equal width. `n` must be at least 1.
  // Empty if the first field is not hashed, because the distribution of the values is unknown.
  std::vector<std::string> InitialSplitPoints(int n) const;

 private:
  absl::StatusOr<std::string> Encode(std::string_view doc, bool with_nulls) const;

  std::string spec_;
  std::vector<std::string> paths_;
  std::optional<size_t> hashed_field_;
  bool is_spread_ = false;
  bool omits_arrays_ = false;
};

// As ShardKeyPattern::is_spread, for the BSON of a valid pattern.
bool IsKeyOfSpread(std::string_view spec);
// For a collection that is spread by this key: "ranges of _id", or "the hash of user".
std::string DescribeSpread(std::string_view spec);

// The encoding of `_id`. It identifies a document among those with the same shard key.
std::string EncodeId(ValueView id);
// kInvalidArgument: the document has no `_id`.
absl::StatusOr<std::string> EncodeIdFromDocument(std::string_view doc);

// XXH3-64 of the value's encoding.
uint64_t HashValue(ValueView value);

}  // namespace terrane::document
