#include "shard/state/change_notes.h"

#include <utility>

#include "document/builder.h"
#include "document/shard_key.h"
#include "document/update/update_description.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

bool HasOtherFieldsThanId(std::string_view pattern) {
  for (const document::Field& field : document::Fields(pattern)) {
    if (field.name != "_id") return true;
  }
  return false;
}

std::string DocumentKeyOf(std::string_view bson, std::string_view pattern) {
  document::Builder key;
  const auto add = [&](std::string_view path) {
    if (path != document::kInsertionField)
      key.Append(path, document::FindField(bson, path).value_or(document::ValueView()));
  };
  for (const document::Field& field : document::Fields(pattern)) add(field.name);
  if (!document::FindDirect(pattern, "_id")) add("_id");
  return key.Finish();
}

}  // namespace

void FillNote(const v1::Change& change, const std::optional<std::string>& old, std::string_view pattern,
              v1::ChangeNote* note) {
  if (change.deleted()) {
    if (!old) return;
    note->set_kind(v1::ChangeNote::DELETE);
    return note->set_key(DocumentKeyOf(*old, pattern));
  }
  if (old == change.document()) return;
  if (HasOtherFieldsThanId(pattern)) note->set_key(DocumentKeyOf(change.document(), pattern));
  if (!old) return note->set_kind(v1::ChangeNote::INSERT);
  std::optional<std::string> description =
      change.replaced() ? std::nullopt : document::DescribeUpdate(*old, change.document());
  note->set_kind(description ? v1::ChangeNote::UPDATE : v1::ChangeNote::REPLACE);
  if (description) note->set_description(*std::move(description));
}

void TakeChange(v1::Change* change, v1::ChangeNote* note, bool full_document, v1::ShardChange* out) {
  out->set_key(note->key().empty() ? DocumentKeyOf(change->document(), "") : std::move(*note->mutable_key()));
  out->set_kind(note->kind() == v1::ChangeNote::INSERT    ? v1::ShardChange::INSERT
                : note->kind() == v1::ChangeNote::UPDATE  ? v1::ShardChange::UPDATE
                : note->kind() == v1::ChangeNote::REPLACE ? v1::ShardChange::REPLACE
                                                          : v1::ShardChange::DELETE);
  out->set_description(std::move(*note->mutable_description()));
  if (full_document || out->kind() != v1::ShardChange::UPDATE)
    out->set_document(std::move(*change->mutable_document()));
}

}  // namespace terrane::shard
