// Applies the entries of a resharding. Ownership decides about them; this file stores the documents, and keeps the digest
// that they would have under the old shard key. At the switch it must equal the running digests of the old chunks.
#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "shard/state/applier.h"
#include "shard/state/rekeyed_page.h"
#include "shard/state/rivals.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Keeps the digest and the list of rivals. `place` has the true id.
void CountSlotWrite(CopyId copy, const v1::Change& place, std::span<const SlotContent> row, const SlotWrite& write,
                    storage::ApplyBatch* batch, Filling* filling) {
  const auto hash = [&](const SlotContent& one) {
    return storage::HashDocument(one.old_key, place.id(), one.document);
  };
  const bool removes = write.content.document.empty();
  if (write.slot == 0) {
    if (!row.empty()) filling->digest.Subtract(hash(row[0]), row[0].document.size());
    if (!removes) filling->digest.Add(hash(write.content), write.content.document.size());
  } else if (removes) {
    batch->DeleteIndexEntry(copy, kIndexOfRivals, IdOfSlot(place.id(), write.slot), place.shard_key(), place.id());
    --filling->rivals;
  } else if (write.slot == row.size()) {
    batch->PutIndexEntry(copy, kIndexOfRivals, IdOfSlot(place.id(), write.slot), place.shard_key(), place.id());
    ++filling->rivals;
  }
}

// In an unsharded collection, ids that are equal under its collation are rivals too, though each has its own place. All but
// one are listed, with a number in place of the shard key. Call it after the effect is written.
absl::Status CountCollatedRivals(const Indexes& indexes, const ChangeEffect& effect, const v1::Change& place,
                                 storage::ApplyBatch* batch, Filling* filling) {
  for (const IndexEdit& edit : effect.edits) {
    const CopyIndex& index = *indexes.Find(effect.copy, edit.index);
    const v1::Index& definition = index.record.definition();
    if (definition.name() != "_id_" || definition.collation().empty()) continue;
    if (edit.kind == IndexEdit::Kind::kAdd && definition.unique()) {
      TERRANE_ASSIGN_OR_RETURN(const auto holders, batch->FindIndexed(effect.copy, index.prefix(), edit.text));
      if (holders.size() < 2) continue;
      TERRANE_ASSIGN_OR_RETURN(const auto listed, batch->FindIndexed(effect.copy, kIndexOfRivals, edit.text));
      batch->PutIndexEntry(effect.copy, kIndexOfRivals, edit.text, IdOfSlot("", listed.size() + 1), place.id());
      ++filling->rivals;
    } else if (edit.kind == IndexEdit::Kind::kRemove && filling->rivals > 0) {
      TERRANE_ASSIGN_OR_RETURN(const auto listed, batch->FindIndexed(effect.copy, kIndexOfRivals, edit.text));
      if (listed.empty()) continue;
      const auto& [number, id] = *std::ranges::max_element(listed);
      batch->DeleteIndexEntry(effect.copy, kIndexOfRivals, edit.text, number, id);
      --filling->rivals;
    }
  }
  return absl::OkStatus();
}

}  // namespace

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
  if (WritesDocument(*change)) TERRANE_RETURN_IF_ERROR(FillDocument(position, copy, change, filling));
  if (change->retry().empty()) return absl::OkStatus();
  // The record belongs to the place, whichever slot has its document.
  change->clear_document();
  change->clear_deleted();
  ChangeEffect effect{.copy = copy, .change = change};
  return StoreFilled(position, &effect);
}

// Takes the document out of the change.
absl::Status Applier::FillDocument(Position position, CopyId copy, v1::Change* change, Filling* filling) {
  const bool keeps_rivals = feature_level() >= kVersion02Level;
  std::vector<SlotContent> row;
  while (row.size() <= filling->rivals) {
    TERRANE_ASSIGN_OR_RETURN(auto stored,
                             batch_->GetDocument(copy, change->shard_key(), IdOfSlot(change->id(), row.size())));
    if (!stored) break;
    std::string old_key = OtherKeyOf(filling->old_key, *stored);
    row.push_back({std::move(old_key), *std::move(stored)});
  }
  SlotContent arrived;
  if (!change->deleted()) {
    arrived.old_key = OtherKeyOf(filling->old_key, change->document());
    arrived.document.swap(*change->mutable_document());
  } else if (keeps_rivals) {
    arrived.old_key = change->old_key();
  }
  for (SlotWrite& write : WritesToSlots(row, std::move(arrived))) {
    if (write.slot > (keeps_rivals ? kMostRivalsOfAPlace : 0)) {
      write.slot = 0;
      if (filling->collision.empty())
        filling->collision = StrCat("two documents with ", IdText(write.content.document),
                                    " have the same new shard key, or one has followed the other too closely");
    }
    CountSlotWrite(copy, *change, row, write, batch_.get(), filling);
    v1::Change slot;
    slot.set_shard_key(change->shard_key());
    slot.set_id(IdOfSlot(change->id(), write.slot));
    slot.set_added(write.slot == row.size());
    slot.set_deleted(write.content.document.empty());
    slot.set_document(std::move(write.content.document));
    ChangeEffect effect{.copy = copy, .change = &slot};
    TERRANE_RETURN_IF_ERROR(StoreFilled(position, &effect));
    if (keeps_rivals) TERRANE_RETURN_IF_ERROR(CountCollatedRivals(indexes_, effect, *change, batch_.get(), filling));
  }
  return absl::OkStatus();
}

absl::Status Applier::StoreFilled(Position position, ChangeEffect* effect) {
  TERRANE_RETURN_IF_ERROR(ErrorOfEffects(position, ComputeEffects(Source(), {effect, 1})));
  WriteChanges({effect, 1});
  return absl::OkStatus();
}

}  // namespace terrane::shard
