#include "proxy/schema_bson.h"

#include "document/bytes.h"

namespace terrane::proxy {

document::Builder DescriptionOf(const v1::SchemaChange& change) {
  document::Builder all = OptionsOf(change.options());
  if (change.kind() == v1::SchemaChange::CREATE && !change.options().has_view_on() &&
      !document::HasKind(change.options()))
    all.AppendDocument("idIndex", SpecOf(IdIndex(change.options().collation())));
  if (change.kind() != v1::SchemaChange::CREATE && change.options().has_pre_images() && !change.options().pre_images())
    all.Append("changeStreamPreAndPostImages", document::Builder().Append("enabled", false));
  if (change.has_index()) all.Append("indexes", document::ArrayBuilder().AddDocument(SpecOf(change.index())));
  if (!change.shard_key().empty()) all.AppendDocument("shardKey", change.shard_key()).Append("unique", false);
  if (const v1::IndexChange& changed = change.index_change(); change.has_index_change()) {
    document::Builder index = document::Builder().Append("name", changed.name());
    if (changed.has_expire_after_seconds()) index.Append("expireAfterSeconds", changed.expire_after_seconds());
    if (changed.has_hidden()) index.Append("hidden", changed.hidden());
    if (changed.has_prepare_unique()) index.Append("prepareUnique", changed.prepare_unique());
    if (changed.has_unique()) index.Append(changed.unique() ? "unique" : "forceNonUnique", true);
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
