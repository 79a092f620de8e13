#include "document/index/index_key.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "document/reference.h"
#include "document/search/ranked_filter.h"
#include "document/shard_key.h"
#include "document/update/update_tree.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

constexpr size_t kMaxIndexFields = 32;

absl::StatusOr<bool> IsDescending(const Field& field) {
  const int64_t direction = field.value.ToInt64().value_or(0);
  if (direction == 1 || direction == -1) return direction == -1;
  if (field.value.type() == Type::kString) {
    return InvalidArgument("index field '", field.name, "': an index of type \"", field.value.AsString(),
                           "\" is not supported; write 1, -1, \"hashed\", \"text\", \"2d\" or \"2dsphere\"");
  }
  return InvalidArgument("index field '", field.name, "' must be 1 or -1");
}

// Whether only documents that have the field, with a value like this one, can meet a comparison with it. This does not
// hold for null, for example, which also equals a missing field.
bool NeedsSuchValue(ValueView value) {
  switch (value.type()) {
    case Type::kNull:
    case Type::kUndefined:
    case Type::kArray:
    case Type::kRegex:
    case Type::kMinKey:
    case Type::kMaxKey:
      return false;
    default:
      static const Value not_a_number = Value::Double(std::nan(""));
      return !Equal(value, not_a_number);
  }
}

absl::Status NotInPartialFilter(std::string_view what) {
  return InvalidArgument("the filter of an index cannot contain ", what,
                         "; it can have values, $eq, $gt, $gte, $lt, $lte, $in, $type, {$exists: true}, $geoWithin, "
                         "$geoIntersects, $and and $or");
}

absl::Status CheckPartialOperator(const Field& op, uint32_t* format) {
  if (op.name == "$exists") {
    const bool no = op.value.type() == Type::kBool ? !op.value.AsBool() : op.value.ToInt64() == 0;
    return no ? NotInPartialFilter("{$exists: false}") : absl::OkStatus();
  }
  if (IsRegionOperator(op.name)) {
    *format = kSearchIndexFormat;
    return absl::OkStatus();
  }
  const bool compares =
      op.name == "$eq" || op.name == "$gt" || op.name == "$gte" || op.name == "$lt" || op.name == "$lte";
  if (!compares && op.name != "$in" && op.name != "$type") return NotInPartialFilter(op.name);
  if (!compares || !NeedsSuchValue(op.value)) *format = std::max(*format, kOptionsIndexFormat);
  for (const Field& listed : Fields(op.name == "$in" ? op.value.AsDocument() : "")) {
    if (listed.value.type() == Type::kRegex) return NotInPartialFilter("a value of type regex");
  }
  return absl::OkStatus();
}

absl::Status CheckPartialFilter(std::string_view filter, uint32_t* format) {
  for (const Field& field : Fields(filter)) {
    if (field.name == "$and" || field.name == "$or") {
      if (field.name == "$or") *format = std::max(*format, kOptionsIndexFormat);
      for (const Field& part : Fields(field.value.AsDocument()))
        TERRANE_RETURN_IF_ERROR(CheckPartialFilter(part.value.AsDocument(), format));
    } else if (field.name.starts_with("$")) {
      return NotInPartialFilter(field.name);
    } else if (field.value.type() == Type::kRegex) {
      return NotInPartialFilter("a value of type regex");
    } else if (HoldsOperators(field.value)) {
      for (const Field& op : Fields(field.value.AsDocument()))
        TERRANE_RETURN_IF_ERROR(CheckPartialOperator(op, format));
    } else if (!NeedsSuchValue(field.value)) {
      *format = std::max(*format, kOptionsIndexFormat);
    }
  }
  return absl::OkStatus();
}

bool NamesReference(std::string_view bson) {
  for (const Field& field : Fields(bson)) {
    for (const absl::string_view component : absl::StrSplit(ToAbsl(field.name), '.')) {
      if (IsFieldOfReference({component.data(), component.size()})) return true;
    }
    if (field.value.type() == Type::kDocument && NamesReference(field.value.AsDocument())) return true;
  }
  return false;
}

// Sort keys and shortened texts are not UTF-8.
Value WithReadableTexts(ValueView value, bool has_sort_keys) {
  if (value.type() == Type::kString && (has_sort_keys || !IsUtf8(value.AsString())))
    return Value::String(
        StrCat(has_sort_keys ? "CollationKey(0x" : "(0x", absl::BytesToHexString(ToAbsl(value.AsString())), ")"));
  if (!value.IsContainer()) return Value(value);
  Builder fields;
  for (const Field& field : Fields(value.AsDocument()))
    fields.Append(field.name, WithReadableTexts(field.value, has_sort_keys));
  return {value.type(), fields.Finish()};
}

}  // namespace

absl::Status CheckIndexPath(std::string_view path) {
  for (const absl::string_view part : absl::StrSplit(ToAbsl(path), '.')) {
    const std::string_view component(part.data(), part.size());
    if (component.empty()) return InvalidArgument("index field '", path, "' has an empty component");
    if (IsReservedInPath(component, static_cast<size_t>(component.data() - path.data())))
      return InvalidArgument("index field '", path, "' has a component that begins with $");
  }
  return absl::OkStatus();
}

absl::Status IndexKey::AddPart(const Field& field, std::string_view wildcard_projection) {
  const std::string_view type = field.value.type() == Type::kString ? field.value.AsString() : "";
  StrAppend(&default_name_, default_name_.empty() ? "" : "_", field.name, "_",
            type.empty() ? StrCat(field.value.ToInt64().value_or(0)) : std::string(type));
  if (kind_ == Kind::kText && field.name == kScorePart && parts_.back().path == kScorePart) return absl::OkStatus();
  if (IsKindOfIndex(type) && type != "hashed") {
    if (parts_.size() + (type == "text" ? 2 : 1) > kMaxIndexFields)
      return InvalidArgument("an index has at most ", kMaxIndexFields, " fields");
    return AddSearchPart(field);
  }
  const bool is_wildcard = WildcardPaths::IsWildcard(field.name);
  const bool is_hashed = !is_wildcard && Equal(field.value, Value::String("hashed"));
  if (field.name != "$**")
    TERRANE_RETURN_IF_ERROR(CheckIndexPath(is_wildcard ? field.name.substr(0, field.name.rfind('.')) : field.name));
  TERRANE_ASSIGN_OR_RETURN(const bool descending, is_hashed ? false : IsDescending(field));
  if (std::ranges::count(parts_, field.name, &Part::path) > 0)
    return InvalidArgument("index field '", field.name, "' is there twice");
  if (parts_.size() == kMaxIndexFields) return InvalidArgument("an index has at most ", kMaxIndexFields, " fields");
  if (is_wildcard || is_hashed) {
    if (kind_ != Kind::kPlain)
      return InvalidArgument("index field '", field.name,
                             "': only one field can be hashed or a wildcard, and none beside text or geo fields");
    kind_ = is_hashed ? Kind::kHashed : Kind::kWildcard;
    special_part_ = parts_.size();
    format_ = kOptionsIndexFormat;
  }
  if (is_wildcard) {
    TERRANE_ASSIGN_OR_RETURN(wildcard_, WildcardPaths::Parse(field.name, wildcard_projection));
  }
  for (const absl::string_view component : absl::StrSplit(ToAbsl(field.name), '.')) {
    if (ParseIndex({component.data(), component.size()})) format_ = kOptionsIndexFormat;
  }
  parts_.push_back({std::string(field.name), descending});
  return absl::OkStatus();
}

absl::StatusOr<IndexKey> IndexKey::Parse(std::string_view key, bool sparse, std::string_view filter,
                                         std::string_view collation, std::string_view wildcard_projection,
                                         std::string_view search_options, Libraries libraries) {
  TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(key), "index key"));
  IndexKey index;
  index.sparse_ = sparse;
  index.text_.libraries = libraries;
  TERRANE_ASSIGN_OR_RETURN(const Collation named, Collation::FromBson(collation));
  TERRANE_ASSIGN_OR_RETURN(index.collation_, named.Pinned(libraries));
  if (!index.collation_.is_simple()) index.format_ = kOptionsIndexFormat;
  for (const Field& field : Fields(key)) TERRANE_RETURN_IF_ERROR(index.AddPart(field, wildcard_projection));
  if (index.parts_.empty()) return InvalidArgument("an index needs at least one field");
  if (index.kind_ == Kind::kWildcard) {
    if (sparse) return InvalidArgument("a wildcard index cannot have the option sparse");
    if (index.parts_.size() == kMaxIndexFields)
      return InvalidArgument("a wildcard index has at most ", kMaxIndexFields - 1, " fields");
    for (const Part& part : index.parts_) {
      if (!WildcardPaths::IsWildcard(part.path) && index.wildcard_.Covers(part.path))
        return InvalidArgument("the wildcard covers the index field '", part.path,
                               "'; leave it out with wildcardProjection");
    }
  } else if (!wildcard_projection.empty()) {
    return InvalidArgument("wildcardProjection is for an index with the field \"$**\"");
  }
  if (!filter.empty()) {
    TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(filter), "filter"));
    const WorkScope stored(WorkKind::kStored);
    TERRANE_ASSIGN_OR_RETURN(index.filter_, Filter::Parse(index.collation_.InFilter(filter)));
    TERRANE_RETURN_IF_ERROR(CheckPartialFilter(filter, &index.format_));
  }
  index.listed_key_ = key;
  TERRANE_RETURN_IF_ERROR(index.SetSearchOptions(search_options));
  index.has_references_ = NamesReference(key) || NamesReference(wildcard_projection) || NamesReference(search_options);
  for (const Part& part : index.parts_) index.NoteRead(part.path);
  for (const auto& [path, weight] : index.text_.weights) index.NoteRead(path);
  if (index.kind_ == Kind::kText) index.NoteRead(index.text_.language_field);
  if (!filter.empty()) index.NoteReadsOfFilter(filter);
  return index;
}

void IndexKey::EndWithId() {
  if (kind_ != Kind::kPlain || parts_.size() == kMaxIndexFields || std::ranges::contains(parts_, "_id", &Part::path))
    return;
  parts_.push_back({"_id"});
  NoteRead("_id");
  has_added_id_ = true;
}

void IndexKey::NoteRead(std::string_view path) {
  const std::string_view name = path.substr(0, path.find('.'));
  if (std::ranges::find(read_names_, name) == read_names_.end()) read_names_.emplace_back(name);
}

void IndexKey::NoteReadsOfFilter(std::string_view filter) {
  for (const Field& field : Fields(filter)) {
    NoteRead(field.name);
    if (field.name != "$and" && field.name != "$or") continue;
    for (const Field& part : Fields(field.value.AsDocument())) NoteReadsOfFilter(part.value.AsDocument());
  }
}

Value IndexKey::Hashed(ValueView value) {
  return Value::Int64(static_cast<int64_t>(HashValue(value) >> 11));
}

std::string IndexKey::Decode(std::string_view values) const {
  Builder described;
  const auto take = [&](std::string_view name, bool descending, bool has_sort_keys) {
    std::string bytes(values.substr(0, StoredValueSize(values, descending)));
    values.remove_prefix(bytes.size());
    for (char& byte : bytes) byte = descending ? static_cast<char>(~byte) : byte;
    std::string_view rest = bytes;
    const absl::StatusOr<Value> value = DecodeKey(&rest);
    if (bytes.size() > kWholeValueBytes) {
      described.Append(name, "(a value of more than 16 KiB)");
    } else if (value.ok()) {
      described.Append(name, WithReadableTexts(*value, has_sort_keys));
    }
  };
  for (const Part& part : parts_) {
    if (WildcardPaths::IsWildcard(part.path)) take("$_path", /*descending=*/false, /*has_sort_keys=*/false);
    take(part.path, part.descending, !collation_.is_simple());
  }
  return described.Finish();
}

std::string IndexKey::Describe(std::string_view values) const {
  return ToRelaxedJson(Decode(values));
}

}  // namespace terrane::document
