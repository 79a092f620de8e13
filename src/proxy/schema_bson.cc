#include "proxy/schema_bson.h"

#include "document/bytes.h"

namespace terrane::proxy {

namespace {

document::Value NarrowNumber(int64_t number) {
  return number <= INT32_MAX ? document::Value::Int32(static_cast<int32_t>(number)) : document::Value::Int64(number);
}

}  // namespace

v1::Index IdIndex(const std::string& collation) {
  v1::Index index;
  index.set_name("_id_");
  index.set_key(document::Builder().Append("_id", 1).Finish());
  index.set_collation(collation);
  index.set_state(v1::Index::READY);
  return index;
}

std::string SpecOf(const v1::Index& index) {
  document::Builder spec =
      document::Builder().Append("v", 2).AppendDocument("key", index.key()).Append("name", index.name());
  if (index.unique()) spec.Append("unique", true);
  if (index.sparse()) spec.Append("sparse", true);
  if (index.hidden()) spec.Append("hidden", true);
  if (!index.filter().empty()) spec.AppendDocument("partialFilterExpression", index.filter());
  if (index.has_expire_after_seconds()) spec.Append("expireAfterSeconds", NarrowNumber(index.expire_after_seconds()));
  if (!index.wildcard_projection().empty()) spec.AppendDocument("wildcardProjection", index.wildcard_projection());
  for (const document::Field& option : document::Fields(index.search_options())) spec.AppendElement(option.element);
  if (!index.collation().empty()) spec.AppendDocument("collation", index.collation());
  return spec.Finish();
}

document::Builder OptionsOf(const v1::CollectionOptions& options) {
  document::Builder all;
  if (options.has_capped_bytes()) all.Append("capped", true).Append("size", NarrowNumber(options.capped_bytes()));
  if (options.capped_documents() > 0) all.Append("max", NarrowNumber(options.capped_documents()));
  if (options.has_view_on()) all.Append("viewOn", options.view_on());
  if (!options.pipeline().empty()) all.AppendArray("pipeline", options.pipeline());
  if (!options.validator().empty()) all.AppendDocument("validator", options.validator());
  if (options.has_validation_level()) all.Append("validationLevel", kValidationLevels.at(options.validation_level()));
  if (options.has_validation_action())
    all.Append("validationAction", kValidationActions.at(options.validation_action()));
  if (!options.collation().empty()) all.AppendDocument("collation", options.collation());
  if (options.pre_images()) all.Append("changeStreamPreAndPostImages", document::Builder().Append("enabled", true));
  return all;
}

document::Builder DescriptionOf(const v1::SchemaChange& change) {
  document::Builder all = OptionsOf(change.options());
  if (change.kind() == v1::SchemaChange::CREATE && !change.options().has_view_on())
    all.AppendDocument("idIndex", SpecOf(IdIndex(change.options().collation())));
  if (change.kind() != v1::SchemaChange::CREATE && change.options().has_pre_images() && !change.options().pre_images())
    all.Append("changeStreamPreAndPostImages", document::Builder().Append("enabled", false));
  if (change.has_index()) all.Append("indexes", document::ArrayBuilder().AddDocument(SpecOf(change.index())));
  if (!change.shard_key().empty()) all.AppendDocument("shardKey", change.shard_key()).Append("unique", false);
  if (const v1::IndexChange& changed = change.index_change(); change.has_index_change()) {
    document::Builder index = document::Builder().Append("name", changed.name());
    if (changed.has_expire_after_seconds()) index.Append("expireAfterSeconds", changed.expire_after_seconds());
    if (changed.has_hidden()) index.Append("hidden", changed.hidden());
    all.Append("index", index);
  }
  return all;
}

document::Value UuidOf(CollectionId id) {
  constexpr uint8_t kUuidSubtype = 4;
  std::string bytes("\0\0\0\0\0\0\x40\0\x80\0\0\0", 12);
  document::AppendBig<uint32_t>(id.value(), &bytes);
  return document::Value::Binary(bytes, kUuidSubtype);
}

}  // namespace terrane::proxy
