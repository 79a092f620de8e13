// Options and indexes as MongoDB writes them. Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "document/builder.h"
#include "document/collection_kind.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::document {

// By the numbers of v1::CollectionOptions.
inline constexpr std::array<std::string_view, 3> kValidationLevels = {"strict", "moderate", "off"};
inline constexpr std::array<std::string_view, 2> kValidationActions = {"error", "warn"};

inline Value NumberInSpec(int64_t number) {
  return number <= INT32_MAX ? Value::Int32(static_cast<int32_t>(number)) : Value::Int64(number);
}

// Drivers expect this index in every collection. They see it once, whether it is stored or not.
inline v1::Index IdIndex(const std::string& collation = "") {
  v1::Index index;
  index.set_name("_id_");
  index.set_key(Builder().Append("_id", 1).Finish());
  index.set_collation(collation);
  index.set_state(v1::Index::READY);
  return index;
}

// {v, key, name, unique, ...}
inline std::string SpecOf(const v1::Index& index) {
  Builder spec = Builder().Append("v", 2).AppendDocument("key", index.key()).Append("name", index.name());
  if (index.unique()) spec.Append("unique", true);
  if (index.prepare_unique()) spec.Append("prepareUnique", true);
  if (index.sparse()) spec.Append("sparse", true);
  if (index.hidden()) spec.Append("hidden", true);
  if (!index.filter().empty()) spec.AppendDocument("partialFilterExpression", index.filter());
  if (index.has_expire_after_seconds()) spec.Append("expireAfterSeconds", NumberInSpec(index.expire_after_seconds()));
  if (!index.wildcard_projection().empty()) spec.AppendDocument("wildcardProjection", index.wildcard_projection());
  for (const Field& option : Fields(index.search_options())) spec.AppendElement(option.element);
  if (!index.collation().empty()) spec.AppendDocument("collation", index.collation());
  return spec.Finish();
}

// What a clustered collection shows of its index on `_id`, both as an option and as an index.
inline Builder ClusteredSpecOf(const v1::CollectionOptions& options) {
  Builder spec = Builder().Append("v", 2).AppendDocument("key", IdIndex().key());
  return spec.Append("name", options.clustered_index()).Append("unique", true);
}

inline Builder OptionsOf(const v1::CollectionOptions& options) {
  Builder all;
  if (options.has_capped_bytes()) all.Append("capped", true).Append("size", NumberInSpec(options.capped_bytes()));
  if (options.capped_documents() > 0) all.Append("max", NumberInSpec(options.capped_documents()));
  if (options.has_view_on()) all.Append("viewOn", options.view_on());
  if (!options.pipeline().empty()) all.AppendArray("pipeline", options.pipeline());
  if (!options.validator().empty()) all.AppendDocument("validator", options.validator());
  if (options.has_validation_level()) all.Append("validationLevel", kValidationLevels.at(options.validation_level()));
  if (options.has_validation_action())
    all.Append("validationAction", kValidationActions.at(options.validation_action()));
  if (!options.collation().empty()) all.AppendDocument("collation", options.collation());
  if (options.pre_images()) all.Append("changeStreamPreAndPostImages", Builder().Append("enabled", true));
  if (options.has_clustered_index()) all.Append("clusteredIndex", ClusteredSpecOf(options));
  if (options.has_expire_after_seconds()) {
    const int64_t seconds = options.expire_after_seconds();
    all.Append("expireAfterSeconds", seconds == kNoExpiry ? Value::String("off") : Value::Int64(seconds));
  }
  if (options.has_time_series()) all.Append("timeseries", SpecOf(options.time_series()));
  return all;
}

}  // namespace terrane::document
