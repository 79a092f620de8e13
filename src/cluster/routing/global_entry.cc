#include "cluster/routing/global_entry.h"

#include "document/builder.h"
#include "document/shard_key.h"

namespace terrane::routing {
namespace {

document::Builder& AppendHolder(const GlobalEntry& entry, document::Builder& fields) {
  return fields.Append("c", entry.collection.value())
      .Append("k", document::Value::Binary(entry.shard_key))
      .Append("i", document::Value::Binary(entry.id));
}

}  // namespace

absl::StatusOr<GlobalEntry> GlobalEntry::Parse(std::string_view bson) {
  GlobalEntry entry;
  for (const document::Field& field : document::Fields(bson)) {
    const std::string_view bytes = field.value.type() == document::Type::kBinary ? field.value.AsBinary() : "";
    const int64_t number = field.value.ToInt64().value_or(0);
    if (field.name == "_id") entry.name = bytes;
    if (field.name == "c") entry.collection = CollectionId(static_cast<uint32_t>(number));
    if (field.name == "k") entry.shard_key = bytes;
    if (field.name == "i") entry.id = bytes;
    if (field.name == "n") entry.takes = number;
    if (field.name == "t") entry.taken_ms = number;
    if (field.name == kLeftoverSinceField) entry.is_leftover = true;
  }
  if (entry.name.empty() || entry.shard_key.empty() || entry.id.empty())
    return DataLoss("an entry of a global index is damaged");
  return entry;
}

std::string GlobalEntry::ToBson() const {
  document::Builder fields;
  return AppendHolder(*this, fields.Append("_id", document::Value::Binary(name)))
      .Append("n", 1)
      .Append("t", taken_ms)
      .Finish();
}

std::string GlobalEntry::Taking() const {
  using document::Builder;
  Builder fields;
  return Builder()
      .Append("$set", AppendHolder(*this, fields).Append("t", taken_ms))
      .Append("$inc", Builder().Append("n", 1))
      .Append("$unset", Builder().Append(kLeftoverSinceField, 1))
      .Finish();
}

std::string GlobalEntry::Unchanged() const {
  return document::Builder().Append("n", takes).Append("t", taken_ms).Finish();
}

std::string GlobalEntry::Relocating() const {
  document::Builder fields;
  return document::Builder().Append("$set", AppendHolder(*this, fields)).Finish();
}

std::string GlobalEntry::Freeing(int64_t now_ms) {
  return document::Builder()
      .Append("$set", document::Builder().Append(kLeftoverSinceField, document::Value::Date(now_ms)))
      .Finish();
}

std::string KeyOfEntry(std::string_view name) {
  static const auto* const hashed = new document::ShardKeyPattern();
  return hashed->EncodeField(0, document::Value::Binary(name));
}

std::string IdOfEntry(std::string_view name) {
  return document::EncodeId(document::Value::Binary(name));
}

}  // namespace terrane::routing
