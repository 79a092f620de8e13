#include "document/shard_key.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/escaping.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/extended_json.h"
#include "document/filter/condition_range.h"
#include "document/filter/filter_node.h"
#include "document/key_encoding.h"
#include "document/reference.h"
#include "document/utf8.h"
#include "document/validate.h"

namespace terrane::document {
namespace {

constexpr size_t kMaxFields = 16;
constexpr std::string_view kKindOfSpread = "spread";
// If several fields have lists of values, every combination is a key. If there are more than this many, wider ranges
// are visited instead.
constexpr size_t kMaxCombinations = 10'000;

// Whether `inner` is `outer` or lies inside of it.
bool LiesIn(std::string_view inner, std::string_view outer) {
  return inner.substr(0, outer.size()) == outer && (inner.size() == outer.size() || inner[outer.size()] == '.');
}

absl::Status CheckPath(std::string_view path, const std::vector<std::string>& earlier) {
  for (size_t start = 0; start <= path.size();) {
    size_t dot = std::min(path.find('.', start), path.size());
    if (dot == start) return InvalidArgument("shard key path '", path, "' has an empty component");
    if (IsReservedInPath(path.substr(start, dot - start), start))
      return InvalidArgument("shard key path '", path, "' has a component that begins with $");
    start = dot + 1;
  }
  for (const std::string& other : earlier) {
    if (LiesIn(path, other) || LiesIn(other, path)) {
      return InvalidArgument("shard key paths '", other, "' and '", path, "' overlap");
    }
  }
  return absl::OkStatus();
}

absl::Status CheckKeyValue(std::string_view path, ValueView value) {
  Type type = value.type();
  if (type == Type::kArray || type == Type::kRegex || type == Type::kUndefined) {
    return InvalidArgument("shard key field '", path, "' must not be of type ", TypeName(type));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<ValueView>> FindKeyValue(std::string_view doc, std::string_view path) {
  for (size_t start = 0;;) {
    size_t dot = path.find('.', start);
    std::optional<ValueView> value = FindDirect(doc, path.substr(start, dot == path.npos ? dot : dot - start));
    if (!value) return std::nullopt;
    if (value->type() == Type::kArray || dot == path.npos) {
      TERRANE_RETURN_IF_ERROR(CheckKeyValue(path.substr(0, dot), *value));
      return *value;
    }
    if (value->type() != Type::kDocument) return std::nullopt;
    doc = value->AsDocument();
    start = dot + 1;
  }
}

// What the conditions on one field allow for its encoding.
struct FieldTargets {
  std::optional<std::vector<ValueView>> points;  // the possible values, if they are known
  KeyRange range;                                // otherwise: of encodings
};

FieldTargets TargetsOf(const Filter& filter, std::string_view path, bool is_spread = false) {
  using Op = FieldCondition::Op;
  FieldTargets targets;
  for (const FieldCondition& condition : filter.conditions()) {
    if (condition.path != path || path == kInsertionField || ListsRegex(condition)) continue;
    if (condition.op != Op::kEqual && condition.op != Op::kIn) {
      targets.range = targets.range.Intersect(EncodedRange(condition));
      continue;
    }
    std::vector<ValueView> points;
    for (const Value& value : condition.values) {
      const bool may_be_in_key = is_spread ? value.view().type() != Type::kArray : CheckKeyValue(path, value).ok();
      if (may_be_in_key) points.push_back(value);
    }
    if (!targets.points || points.size() < targets.points->size()) targets.points = std::move(points);
  }
  return targets;
}

// Limits the range to the smallest one that contains all points.
void NarrowToPoints(FieldTargets* targets) {
  FieldCondition points{.path = "", .op = FieldCondition::Op::kIn};
  for (ValueView point : *targets->points) points.values.emplace_back(point);
  targets->range = targets->range.Intersect(EncodedRange(points));
}

// The range of all keys with this prefix.
KeyRange PrefixRange(std::string_view prefix) {
  return {.min = std::string(prefix), .max = PrefixEnd(prefix)};
}

std::string HashBytes(ValueView value) {
  std::string out;
  AppendBig(HashValue(value), &out);
  return out;
}

std::string HashOfSpread(ValueView value) {
  if (value.type() == Type::kArray) return std::string(kHashOfArrays);
  std::string out;
  AppendBig(std::max<uint64_t>(HashValue(value.type() == Type::kUndefined ? ValueView() : value), 1), &out);
  return out;
}

// The value at the path, or the first array on the way. Null if it is missing.
ValueView ValueOrArrayAt(std::string_view doc, std::string_view path) {
  while (true) {
    const size_t dot = path.find('.');
    const ValueView value = FindDirect(doc, path.substr(0, dot)).value_or(ValueView());
    if (dot == path.npos || value.type() == Type::kArray) return value;
    if (value.type() != Type::kDocument) return {};
    doc = value.AsDocument();
    path.remove_prefix(dot + 1);
  }
}

std::optional<std::string> ParseHash(ValueView value) {
  if (value.type() != Type::kDocument) return std::nullopt;
  std::optional<ValueView> hash = FindDirect(value.AsDocument(), "$hash");
  if (!hash || hash->type() != Type::kString || hash->AsString().size() != 2 * kHashBytes) return std::nullopt;
  std::string_view text = hash->AsString();
  uint64_t number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  std::string out;
  AppendBig(number, &out);
  return out;
}

}  // namespace

ShardKeyPattern::ShardKeyPattern()
    : spec_(Builder().Append("_id", "hashed").Finish()), paths_({"_id"}), hashed_field_(0) {}

absl::StatusOr<ShardKeyPattern> ShardKeyPattern::Parse(std::string_view spec) {
  TERRANE_RETURN_IF_ERROR(ValidateStrictStructure(spec));
  ShardKeyPattern pattern;
  pattern.spec_ = std::string(spec);
  pattern.paths_.clear();
  pattern.hashed_field_.reset();
  for (const Field& field : Fields(spec)) {
    TERRANE_RETURN_IF_ERROR(CheckPath(field.name, pattern.paths_));
    const bool spreads = pattern.paths_.empty() && IsKeyOfSpread(spec);
    pattern.is_spread_ = pattern.is_spread_ || spreads;
    bool hashed = spreads || (field.value.type() == Type::kString && field.value.AsString() == "hashed");
    if (!hashed && field.value.ToInt64() != 1) {
      return InvalidArgument("shard key field '", field.name, "' must be 1 or \"hashed\"");
    }
    if (hashed && pattern.hashed_field_) {
      return InvalidArgument("shard key field '", field.name, "': only one field can be hashed");
    }
    if (hashed) pattern.hashed_field_ = pattern.paths_.size();
    pattern.paths_.emplace_back(field.name);
  }
  if (pattern.paths_.empty()) return InvalidArgument("a shard key needs at least one field");
  if (pattern.paths_.size() > kMaxFields) return InvalidArgument("a shard key has at most ", kMaxFields, " fields");
  if (pattern.is_spread_ && (pattern.paths_.size() > 2 || pattern.paths_.back() != "_id"))
    return InvalidArgument("shard key field '", pattern.paths_[0], "' must be 1 or \"hashed\"");
  return pattern;
}

absl::StatusOr<ShardKeyPattern> ShardKeyPattern::OfSpread(std::string_view field) {
  if (field.contains('\0') || !IsUtf8(field)) return InvalidArgument("a path must be UTF-8 without a zero byte");
  Builder spec;
  spec.Append(field, kKindOfSpread);
  if (field != "_id") spec.Append("_id", 1);
  return Parse(spec.Finish());
}

bool ShardKeyPattern::IsNaturalOrder(std::span<const KeyRange> ranges) const {
  if (!is_spread_ || ranges.empty()) return true;
  const std::string_view first = ranges.front().min;
  return first.size() >= kHashBytes && PrefixRange(first.substr(0, kHashBytes)).Contains(ranges.back());
}

std::string ShardKeyPattern::ToString() const {
  return ToRelaxedJson(spec_);
}

bool ShardKeyPattern::BeginsWith(const ShardKeyPattern& other) const {
  if (other.paths_.size() > paths_.size() || other.is_spread_ != is_spread_) return false;
  for (size_t i = 0; i < other.paths_.size(); ++i) {
    if (paths_[i] != other.paths_[i] || (i == hashed_field_) != (i == other.hashed_field_)) return false;
  }
  return true;
}

bool ShardKeyPattern::DependsOn(std::string_view path) const {
  return std::any_of(paths_.begin(), paths_.end(),
                     [&](const std::string& key) { return LiesIn(path, key) || LiesIn(key, path); });
}

std::string ShardKeyPattern::EncodeField(size_t index, ValueView value) const {
  if (index != hashed_field_) return EncodeKey(value);
  return is_spread_ ? HashOfSpread(value) : HashBytes(value);
}

absl::StatusOr<std::string> ShardKeyPattern::EncodeFromDocument(std::string_view doc) const {
  return Encode(doc, /*with_nulls=*/false);
}

absl::StatusOr<std::string> ShardKeyPattern::EncodeWithNulls(std::string_view doc) const {
  return Encode(doc, /*with_nulls=*/true);
}

absl::StatusOr<std::string> ShardKeyPattern::Encode(std::string_view doc, bool with_nulls) const {
  if (by_insertion()) return EncodeKey(ValueView());
  std::string out;
  if (is_spread_by_field()) out = HashOfSpread(ValueOrArrayAt(doc, paths_[0]));
  for (size_t i = out.empty() ? 0 : 1; i < paths_.size(); ++i) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<ValueView> value, FindKeyValue(doc, paths_[i]));
    if (!value && !with_nulls) return InvalidArgument("document has no shard key field '", paths_[i], "'");
    out += EncodeField(i, value.value_or(ValueView()));
  }
  return out;
}

absl::StatusOr<std::string> ShardKeyPattern::EncodeBound(std::string_view bound) const {
  TERRANE_RETURN_IF_ERROR(ValidateStructure(bound));
  std::string out;
  size_t i = 0;
  size_t length = std::string::npos;  // no hash is MinKey, so the fields after that do not count
  for (const Field& field : Fields(bound)) {
    if (i >= paths_.size()) return InvalidArgument("bound field '", field.name, "' is no field of the shard key");
    if (field.name != paths_[i]) {
      return InvalidArgument("bound field '", field.name, "': expected '", paths_[i], "', as in the shard key");
    }
    TERRANE_RETURN_IF_ERROR(CheckKeyValue(field.name, field.value));
    if (i != hashed_field_) {
      AppendKey(field.value, &out);
    } else if (field.value.type() == Type::kMinKey) {
      length = out.size();
    } else if (field.value.type() == Type::kMaxKey) {
      out += kAfterAllHashes;
    } else {
      bool wrapped = field.value.type() == Type::kDocument && FindDirect(field.value.AsDocument(), "$hash").has_value();
      std::optional<std::string> hash = wrapped ? ParseHash(field.value) : EncodeField(i, field.value);
      if (!hash) return InvalidArgument("bound field '", field.name, "': $hash needs a string of 16 hex digits");
      out += *hash;
    }
    ++i;
  }
  return out.substr(0, length);
}

std::string ShardKeyPattern::DescribeKey(std::string_view encoded) const {
  Builder out;
  std::string_view rest = encoded;
  for (size_t i = 0; i < paths_.size() && !rest.empty(); ++i) {
    if (i == hashed_field_ && rest.starts_with(kAfterAllHashes)) {
      out.Append(paths_[i], Value::MaxKey());
      rest.remove_prefix(kAfterAllHashes.size());
      continue;
    }
    if (i == hashed_field_) {
      if (rest.size() < kHashBytes) return absl::BytesToHexString(ToAbsl(encoded));
      out.Append(paths_[i], Builder().Append("$hash", absl::BytesToHexString(ToAbsl(rest.substr(0, kHashBytes)))));
      rest.remove_prefix(kHashBytes);
      continue;
    }
    absl::StatusOr<Value> value = DecodeKey(&rest);
    if (!value.ok()) return absl::BytesToHexString(ToAbsl(encoded));
    out.Append(paths_[i], *value);
  }
  return rest.empty() ? ToRelaxedJson(out.Finish()) : absl::BytesToHexString(ToAbsl(encoded));
}

Targets ShardKeyPattern::FilterTargets(const Filter& filter) const {
  Targets out;
  if (std::optional<ValueView> id = filter.PinnedValue("_id")) out.id = EncodeId(*id);
  if (const FieldTargets listed = TargetsOf(filter, "_id"); listed.points) {
    out.ids.emplace();
    for (const ValueView id : *listed.points) out.ids->push_back(EncodeId(id));
    std::sort(out.ids->begin(), out.ids->end());
    out.ids->erase(std::unique(out.ids->begin(), out.ids->end()), out.ids->end());
  }
  std::vector<std::string> prefixes = {""};
  size_t known = 0;  // number of fields that the prefixes contain
  FieldTargets last;
  for (; known < paths_.size(); ++known) {
    FieldTargets field = TargetsOf(filter, paths_[known], known == 0 && is_spread_by_field());
    const bool too_many = field.points && prefixes.size() > 1 && field.points->size() > 1 &&
                          field.points->size() * prefixes.size() > kMaxCombinations;
    if (!field.points || too_many) {
      if (known == hashed_field_) break;
      if (too_many) NarrowToPoints(&field);
      last = std::move(field);
      break;
    }
    std::vector<std::string> points;
    for (ValueView point : *field.points) points.push_back(EncodeField(known, point));
    std::vector<std::string> longer;
    longer.reserve(prefixes.size() * points.size());
    for (const std::string& prefix : prefixes) {
      for (const std::string& point : points) longer.push_back(prefix + point);
    }
    std::sort(longer.begin(), longer.end());
    longer.erase(std::unique(longer.begin(), longer.end()), longer.end());
    prefixes = std::move(longer);
  }
  if (known == paths_.size() && prefixes.size() == 1) out.shard_key = prefixes[0];
  for (const std::string& prefix : prefixes) {
    KeyRange range = PrefixRange(prefix);
    range.min += last.range.min;
    if (last.range.max) range.max = prefix + *last.range.max;
    if (!range.Empty()) out.ranges.push_back(std::move(range));
  }
  if (has_arrays() && known > 0) {
    out.shard_key.reset();
    out.ranges.insert(out.ranges.begin(), KeysOfArrays());
  }
  return out;
}

std::vector<std::string> ShardKeyPattern::InitialSplitPoints(int n) const {
  Require(n >= 1, "a collection has at least one chunk");
  std::vector<std::string> points;
  for (int i = 1; hashed() && i < n; ++i) {
    unsigned __int128 whole = static_cast<unsigned __int128>(1) << 64;
    AppendBig(static_cast<uint64_t>(whole * static_cast<unsigned>(i) / static_cast<unsigned>(n)),
              &points.emplace_back());
  }
  return points;
}

KeyRange KeysOfArrays() {
  return PrefixRange(kHashOfArrays);
}

bool IsKeyOfSpread(std::string_view spec) {
  const Fields::Iterator first = Fields(spec).begin();
  return first != std::default_sentinel && first->value.type() == Type::kString &&
         first->value.AsString() == kKindOfSpread;
}

std::string DescribeSpread(std::string_view spec) {
  return IsKeyOfSpread(spec) ? StrCat("the hash of ", Fields(spec).begin()->name) : "ranges of _id";
}

std::string EncodeId(ValueView id) {
  return EncodeKey(id);
}

absl::StatusOr<std::string> EncodeIdFromDocument(std::string_view doc) {
  std::optional<ValueView> id = FindDirect(doc, "_id");
  if (!id) return InvalidArgument("document has no field '_id'");
  return EncodeId(*id);
}

uint64_t HashValue(ValueView value) {
  std::string encoded = EncodeKey(value);
  return XXH3_64bits(encoded.data(), encoded.size());
}

}  // namespace terrane::document
