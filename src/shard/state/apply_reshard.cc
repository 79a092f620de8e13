// Applies the entries of a resharding. Ownership decides about them; this file stores the documents, and keeps the digest
// that they would have under the old shard key. At the switch it must equal the running digests of the old chunks.
#include <utility>

#include "common/status.h"
#include "ownership/convert.h"
#include "shard/state/applier.h"
#include "shard/state/rekeyed_page.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

std::string Applier::OtherKeyOf(const std::string& pattern, std::string_view document) {
  if (other_pattern_.spec() != pattern) {
    absl::StatusOr<document::ShardKeyPattern> parsed = document::ShardKeyPattern::Parse(pattern);
    if (!parsed.ok()) return "";
    other_pattern_ = *std::move(parsed);
  }
  return other_pattern_.EncodeWithNulls(document).value_or("");
}

absl::Status Applier::ApplyReshard(Position position, v1::ReshardEntry* entry, replication::ApplyResult* result) {
  const CollectionId collection(entry->collection_id());
  EntryResult outcome = ownership_.ApplyReshard(*entry, position);
  if (outcome.outcome == Outcome::kApplied && entry->kind() == v1::ReshardEntry::FILL) {
    Filling* const filling = ownership_.MutableFilling(collection);
    for (v1::WriteEntry& part : *entry->mutable_parts()) {
      for (v1::Change& change : *part.mutable_changes())
        TERRANE_RETURN_IF_ERROR(FillChange(position, CopyId(part.copy_id()), &change, filling));
    }
  }
  if (outcome.outcome == Outcome::kApplied && entry->kind() == v1::ReshardEntry::SEAL)
    history_.NoteArrival(collection, KeyRange(), entry_time_, std::nullopt);
  result->status = ToStatus(outcome, FromProto(entry->move()));
  result->value = std::move(outcome);
  return absl::OkStatus();
}

// Writes no oplog entry, so change streams do not show the copy.
absl::Status Applier::FillChange(Position position, CopyId copy, v1::Change* change, Filling* filling) {
  const std::string& document = change->document();
  if (change->deleted() || !document.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const auto old, batch_->GetDocument(copy, change->shard_key(), change->id()));
    const std::string key = change->deleted() ? "" : OtherKeyOf(filling->old_key, document);
    if (old) {
      const std::string old_key = OtherKeyOf(filling->old_key, *old);
      if (!change->deleted() && key != old_key && filling->collision.empty())
        filling->collision = StrCat("two documents with ", IdText(document),
                                    " have the same new shard key, or one has followed the other too closely");
      filling->digest.Subtract(storage::HashDocument(old_key, change->id(), *old), old->size());
    }
    if (!change->deleted()) filling->digest.Add(storage::HashDocument(key, change->id(), document), document.size());
    change->set_added(!old && change->retry().empty());
  }
  ChangeEffect effect{.copy = copy, .change = change};
  TERRANE_RETURN_IF_ERROR(ErrorOfEffects(position, ComputeEffects(Source(), {&effect, 1})));
  WriteChanges({&effect, 1});
  return absl::OkStatus();
}

}  // namespace terrane::shard
