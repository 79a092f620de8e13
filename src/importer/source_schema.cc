#include "importer/source_schema.h"

#include <algorithm>
#include <set>

#include "common/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/index/index_key.h"

namespace terrane::tools {
namespace {

// Old servers keep flags as numbers.
bool OptionIsSet(document::ValueView value) {
  if (value.type() == document::Type::kBool) return value.AsBool();
  if (value.IsContainer()) return value.AsDocument() != document::Builder().Finish();
  return value.type() != document::Type::kNull && value.ToInt64() != 0;
}

bool IsText(document::ValueView value, std::string_view text) {
  return document::Equal(value, document::Value::String(text));
}

// False for options that are only about storage, or are details of another option that is reported.
bool OptionMatters(const document::Field& option) {
  static const std::set<std::string_view> harmless = {
      "v",    "ns",  "background", "dropDups",    "storageEngine",   "indexOptionDefaults", "clusteredIndex",
      "size", "max", "flags",      "autoIndexId", "validationLevel", "validationAction"};
  if (option.name == "expireAfterSeconds") return true;
  if (option.name == "collation" && option.value.IsContainer()) {
    const auto locale = document::FindDirect(option.value.AsDocument(), "locale");
    return locale && !IsText(*locale, "simple");
  }
  return !harmless.contains(option.name) && OptionIsSet(option.value);
}

std::string_view EffectOfLacking(std::string_view option) {
  if (option == "capped" || option == "expireAfterSeconds") return "old documents are not removed";
  if (option == "validator") return "writes are not validated";
  if (option == "collation") return "texts are compared byte by byte";
  if (option == "timeseries") return "the measurements become ordinary documents";
  return "Terrane does not have it";
}

struct TranslatedIndex {
  v1::Index index;
  bool hashed = false;
  absl::Status refused;
  std::vector<std::string> lost_options;
};

void TranslateIndexKey(std::string_view key, TranslatedIndex* out) {
  document::Builder translated;
  for (const document::Field& field : document::Fields(key)) {
    if (field.name.ends_with("$**")) {
      out->refused = InvalidArgument("Terrane has no wildcard indexes");
    } else if (IsText(field.value, "hashed")) {
      out->hashed = true;
    } else if (field.value.type() == document::Type::kString) {
      out->refused = InvalidArgument("Terrane has no ", field.value.AsString(), " indexes");
    }
    const bool descending = field.value.IsNumber() && document::Compare(field.value, document::Value::Int32(0)) < 0;
    translated.Append(field.name, descending ? -1 : 1);
  }
  out->index.set_key(translated.Finish());
}

TranslatedIndex TranslateIndex(std::string_view spec) {
  TranslatedIndex out;
  v1::Index& index = out.index;
  index.set_key(document::Builder().Finish());
  for (const document::Field& field : document::Fields(spec)) {
    if (field.name == "name" && field.value.type() == document::Type::kString) {
      index.set_name(std::string(field.value.AsString()));
    } else if (field.name == "key" && field.value.IsContainer()) {
      TranslateIndexKey(field.value.AsDocument(), &out);
    } else if (field.name == "unique") {
      index.set_unique(OptionIsSet(field.value));
    } else if (field.name == "sparse") {
      index.set_sparse(OptionIsSet(field.value));
    } else if (field.name == "hidden") {
      index.set_hidden(OptionIsSet(field.value));
    } else if (field.name == "partialFilterExpression" && field.value.IsContainer()) {
      index.set_filter(std::string(field.value.AsDocument()));
    } else if (field.name == "expireAfterSeconds" && field.value.ToInt64()) {
      index.set_expire_after_seconds(*field.value.ToInt64());
    } else if (OptionMatters(field)) {
      out.lost_options.emplace_back(field.name);
    }
  }
  if (out.refused.ok()) out.refused = document::IndexKey::Parse(index.key(), index.sparse(), index.filter()).status();
  return out;
}

}  // namespace

SourceSchema TranslateSchema(std::string_view options, const std::vector<std::string>& indexes) {
  SourceSchema schema;
  for (const document::Field& option : document::Fields(options)) {
    if (!OptionMatters(option)) continue;
    schema.not_copied.push_back(StrCat("option ", option.name, ": ", EffectOfLacking(option.name)));
  }
  std::vector<TranslatedIndex> all(indexes.size());
  std::ranges::transform(indexes, all.begin(), TranslateIndex);
  // Hashed indexes come last, because an ordinary one with the same fields replaces them.
  std::stable_partition(all.begin(), all.end(), [](const TranslatedIndex& one) { return !one.hashed; });
  const std::string id_key = document::Builder().Append("_id", 1).Finish();
  for (const TranslatedIndex& one : all) {
    const std::string name = "index " + one.index.name();
    if (!one.refused.ok()) {
      schema.not_copied.push_back(StrCat(name, ": ", MessageOf(one.refused)));
      continue;
    }
    if (one.hashed)
      schema.notes.push_back(StrCat("hashed ", name, " becomes ", document::ToRelaxedJson(one.index.key())));
    const bool replaced = one.hashed && !one.index.has_expire_after_seconds() &&
                          std::ranges::any_of(schema.indexes, [&](const v1::Index& other) {
                            return other.key() == one.index.key() && other.filter() == one.index.filter();
                          });
    if (replaced || one.index.key() == id_key) continue;
    for (const std::string& option : one.lost_options) {
      schema.not_copied.push_back(StrCat("option ", option, " of ", name, ": ", EffectOfLacking(option)));
    }
    schema.indexes.push_back(one.index);
  }
  return schema;
}

}  // namespace terrane::tools
