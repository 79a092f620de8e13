#include "tools/importer/source_schema.h"

#include <algorithm>
#include <set>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/collection_kind.h"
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
      "v",    "ns",  "background", "dropDups",    "storageEngine",   "indexOptionDefaults",
      "size", "max", "flags",      "autoIndexId", "validationLevel", "validationAction"};
  if (option.name == "expireAfterSeconds") return true;
  return !harmless.contains(option.name) && OptionIsSet(option.value);
}

std::string_view EffectOfLacking(std::string_view option) {
  if (option == "expireAfterSeconds") return "old documents are not removed";
  if (option == "timeseries") return "the measurements become ordinary documents";
  return "Terrane does not have it";
}

struct TranslatedIndex {
  v1::Index index;
  absl::Status refused;
  std::vector<std::string> lost_options;
};

void TranslateIndexKey(std::string_view key, TranslatedIndex* out) {
  document::Builder translated;
  for (const document::Field& field : document::Fields(key)) {
    if (field.value.type() == document::Type::kString && document::IsKindOfIndex(field.value.AsString())) {
      translated.AppendElement(field.element);
      continue;
    }
    if (field.value.type() == document::Type::kString) {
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
  document::Builder search_options;
  for (const document::Field& field : document::Fields(spec)) {
    if (field.name == "name" && field.value.type() == document::Type::kString) {
      index.set_name(std::string(field.value.AsString()));
    } else if (field.name == "key" && field.value.IsContainer()) {
      TranslateIndexKey(field.value.AsDocument(), &out);
    } else if (field.name == "unique") {
      index.set_unique(OptionIsSet(field.value));
    } else if (field.name == "prepareUnique") {
      index.set_prepare_unique(OptionIsSet(field.value));
    } else if (field.name == "sparse") {
      index.set_sparse(OptionIsSet(field.value));
    } else if (field.name == "hidden") {
      index.set_hidden(OptionIsSet(field.value));
    } else if (field.name == "partialFilterExpression" && field.value.IsContainer()) {
      index.set_filter(std::string(field.value.AsDocument()));
    } else if (field.name == "expireAfterSeconds" && field.value.ToInt64()) {
      index.set_expire_after_seconds(*field.value.ToInt64());
    } else if (field.name == "collation" && field.value.IsContainer()) {
      index.set_collation(std::string(field.value.AsDocument()));
    } else if (field.name == "wildcardProjection" && field.value.IsContainer()) {
      index.set_wildcard_projection(std::string(field.value.AsDocument()));
    } else if (document::IsSearchOption(field.name)) {
      index.set_search_options(search_options.AppendElement(field.element).Finish());
    } else if (OptionMatters(field)) {
      out.lost_options.emplace_back(field.name);
    }
  }
  const absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(index);
  out.refused.Update(key.status());
  if (key.ok()) index.set_collation(key->collation().ToBson());
  if (key.ok()) key->Normalize(&index);
  return out;
}

// Takes the options of a time series or a clustered collection.
void TranslateKind(std::string_view all, v1::CollectionOptions* out) {
  const auto option = [all](std::string_view path) {
    return document::FindField(all, path).value_or(document::ValueView());
  };
  if (const document::ValueView spec = option("timeseries"); spec.IsContainer()) {
    const absl::StatusOr<v1::TimeSeries> series = document::TimeSeriesOf(spec.AsDocument());
    if (series.ok()) *out->mutable_time_series() = *series;
  } else if (option("clusteredIndex").IsContainer() && !OptionIsSet(option("capped"))) {
    const document::ValueView name = option("clusteredIndex.name");
    out->set_clustered_index(name.type() == document::Type::kString ? std::string(name.AsString()) : "_id_");
  }
  const std::optional<int64_t> seconds = option("expireAfterSeconds").ToInt64();
  if (seconds && document::HasKind(*out)) out->set_expire_after_seconds(*seconds);
}

// False: Terrane has no such option. TranslateKind has run.
bool TranslateOption(const document::Field& option, std::string_view all, v1::CollectionOptions* out) {
  const auto beside = [all](std::string_view path) {
    return document::FindField(all, path).value_or(document::ValueView());
  };
  const std::string bson(option.value.IsContainer() ? option.value.AsDocument() : "");
  if (option.name == "capped") {
    out->set_capped_bytes(beside("size").ToInt64().value_or(0));
    if (const int64_t most = beside("max").ToInt64().value_or(0); most > 0) out->set_capped_documents(most);
  } else if (option.name == "validator") {
    out->set_validator(bson);
    if (IsText(beside("validationLevel"), "moderate")) out->set_validation_level(v1::CollectionOptions::MODERATE);
    if (IsText(beside("validationLevel"), "off")) out->set_validation_level(v1::CollectionOptions::OFF);
    if (IsText(beside("validationAction"), "warn")) out->set_validation_action(v1::CollectionOptions::WARN);
  } else if (option.name == "collation") {
    if (!IsText(beside("collation.locale"), "simple")) out->set_collation(bson);
  } else if (option.name == "viewOn" && option.value.type() == document::Type::kString) {
    out->set_view_on(std::string(option.value.AsString()));
  } else if (option.name == "pipeline") {
    out->set_pipeline(bson);
  } else if (option.name == "changeStreamPreAndPostImages") {
    out->set_pre_images(OptionIsSet(beside("changeStreamPreAndPostImages.enabled")));
  } else {
    return (option.name == "timeseries" && out->has_time_series()) ||
           (option.name == "clusteredIndex" && out->has_clustered_index()) ||
           (option.name == "expireAfterSeconds" && out->has_expire_after_seconds());
  }
  return true;
}

}  // namespace

SourceSchema TranslateSchema(std::string_view options, const std::vector<std::string>& indexes) {
  SourceSchema schema;
  TranslateKind(options, &schema.options);
  for (const document::Field& option : document::Fields(options)) {
    if (!OptionMatters(option) || TranslateOption(option, options, &schema.options)) continue;
    schema.not_copied.push_back(StrCat("option ", option.name, ": ", EffectOfLacking(option.name)));
  }
  const std::string id_key = document::Builder().Append("_id", 1).Finish();
  for (const std::string& spec : indexes) {
    const TranslatedIndex one = TranslateIndex(spec);
    const std::string name = "index " + one.index.name();
    if (!one.refused.ok()) {
      schema.not_copied.push_back(StrCat(name, ": ", MessageOf(one.refused)));
      continue;
    }
    if (one.index.key() == id_key) continue;
    for (const std::string& option : one.lost_options) {
      schema.not_copied.push_back(StrCat("option ", option, " of ", name, ": ", EffectOfLacking(option)));
    }
    schema.indexes.push_back(one.index);
  }
  return schema;
}

std::vector<v1::Index> WithExpiryAsIndex(std::vector<v1::Index> indexes, const v1::CollectionOptions& options) {
  if (!options.has_expire_after_seconds()) return indexes;
  v1::Index& index = indexes.emplace_back();
  index.set_key(document::Builder().Append(document::ExpiringField(options), 1).Finish());
  index.set_expire_after_seconds(options.expire_after_seconds());
  return indexes;
}

bool IndexesAgree(const v1::Index& a, const v1::Index& b) {
  return document::Equal(document::Value::Document(a.key()), document::Value::Document(b.key())) &&
         a.filter() == b.filter() && a.collation() == b.collation() &&
         a.wildcard_projection() == b.wildcard_projection() && a.search_options() == b.search_options() &&
         a.unique() == b.unique() && a.prepare_unique() == b.prepare_unique() && a.sparse() == b.sparse() &&
         a.hidden() == b.hidden() && a.has_expire_after_seconds() == b.has_expire_after_seconds() &&
         a.expire_after_seconds() == b.expire_after_seconds();
}

}  // namespace terrane::tools
