// Writes to a capped collection. Its documents get their keys here, so the order of the keys is that of the log, and a reader
// who follows it misses nothing. The oplog has the resulting changes, with the deletions.
#include <algorithm>

#include "common/base/status.h"
#include "document/bytes.h"
#include "document/key_encoding.h"
#include "shard/state/applier.h"

namespace terrane::shard {

namespace v1 = terrane::v1;

namespace {

// The time for new keys. Restored documents have theirs from another cluster, whose time may have been later.
absl::StatusOr<uint64_t> TimeAfterLastKey(storage::Store& store, CopyId copy, uint64_t entry_time) {
  // Apply() has committed all entries before this one.
  TERRANE_ASSIGN_OR_RETURN(const auto view, store.View(copy));
  const auto newest = view->DocumentsBackward(copy, KeyRange());
  TERRANE_RETURN_IF_ERROR(newest->status());
  if (!newest->Valid()) return entry_time;
  std::string_view encoded = newest->shard_key();
  TERRANE_ASSIGN_OR_RETURN(const document::Value key, document::DecodeKey(&encoded));
  if (key.view().type() != document::Type::kBinary || key.view().AsBinary().size() < sizeof entry_time)
    return entry_time;
  return std::max(entry_time, document::LoadBig<uint64_t>(key.view().AsBinary()) + 1);
}

}  // namespace

absl::Status Applier::ApplyCappedWrite(Position position, EntryEffects* effects, replication::ApplyResult* result) {
  v1::WriteEntry* const write = effects->entry.mutable_write();
  const bool is_here = !ownership_.OfCopy(CopyId(write->copy_id())).empty();
  if (is_here) TERRANE_RETURN_IF_ERROR(PlaceInCapped(position, write));
  v1::WriteEntry with_deletes = *write;
  ComputeEffects(Source(), effects);
  TERRANE_RETURN_IF_ERROR(AdmitWrite(position, *effects, result));
  if (!result->status.ok()) return absl::OkStatus();
  if (is_here) TERRANE_RETURN_IF_ERROR(MakeRoomInCapped(&with_deletes));
  if (with_deletes.changes_size() > write->changes_size()) {
    write->Swap(&with_deletes);
    ComputeEffects(Source(), effects);
    TERRANE_RETURN_IF_ERROR(ErrorOfEffects(position, effects->problem));
  }
  return WriteEntryEffects(position, effects);
}

absl::Status Applier::PlaceInCapped(Position position, v1::WriteEntry* write) {
  const std::string unplaced = document::EncodeKey(document::ValueView());
  uint64_t time = entry_time_;
  if (feature_level() >= kVersion02Level) {
    TERRANE_ASSIGN_OR_RETURN(time, TimeAfterLastKey(*store_, CopyId(write->copy_id()), entry_time_));
  }
  for (int i = 0, given = write->changes_size(); i < given; ++i) {
    v1::Change& change = *write->mutable_changes(i);
    if (change.document().empty()) continue;
    if (change.shard_key() != unplaced) {
      // If it has fallen out since the leader has read it, the update counts as the earlier one.
      TERRANE_ASSIGN_OR_RETURN(const auto old,
                               batch_->GetDocument(CopyId(write->copy_id()), change.shard_key(), change.id()));
      // A restore adds documents with the keys that they have had.
      if (!old && !change.added()) change.clear_document();
      if (old) change.clear_added();
      continue;
    }
    // The time comes first, because it also grows from one owner to the next.
    std::string key;
    document::AppendBig(time, &key);
    document::AppendBig(position.value(), &key);
    document::AppendBig(static_cast<uint32_t>(i), &key);
    // The retry record stays where a repeated insert looks for it.
    v1::Change& placed = *write->add_changes();
    placed.set_shard_key(document::EncodeKey(document::Value::Binary(key)));
    placed.set_id(change.id());
    placed.set_added(true);
    placed.mutable_document()->swap(*change.mutable_document());
  }
  return absl::OkStatus();
}

absl::Status Applier::MakeRoomInCapped(v1::WriteEntry* write) {
  constexpr int kMostChanges = 10'000;  // after the cap has shrunk, the next inserts delete the rest
  const CopyId copy(write->copy_id());
  int64_t documents = 0, bytes = 0;
  for (const v1::Change& change : write->changes()) {
    if (!change.added() || change.document().empty()) continue;
    ++documents;
    bytes += std::ssize(change.document());
  }
  if (documents == 0) return absl::OkStatus();
  const auto& stored = std::as_const(ownership_).OfCopy(copy).front()->digest.documents;
  const v1::CollectionOptions& cap = indexes_.Find(copy)->options;
  const auto is_too_full = [&] {
    return stored.bytes + bytes > cap.capped_bytes() ||
           (cap.capped_documents() > 0 && stored.count + documents > cap.capped_documents());
  };
  if (!is_too_full()) return absl::OkStatus();
  // Apply() has committed all entries before this one.
  TERRANE_ASSIGN_OR_RETURN(const auto view, store_->View(copy));
  const auto oldest = view->Documents(copy, KeyRange());
  const int given = write->changes_size();
  const auto remove = [&](std::string_view shard_key, std::string_view id, std::string_view document) {
    v1::Change& removed = *write->add_changes();
    removed.set_shard_key(std::string(shard_key));
    removed.set_id(std::string(id));
    removed.set_deleted(true);
    --documents;
    bytes -= std::ssize(document);
  };
  for (; is_too_full() && oldest->Valid() && write->changes_size() < given + kMostChanges; oldest->Next())
    remove(oldest->shard_key(), oldest->id(), oldest->document());
  if (oldest->Valid()) return absl::OkStatus();
  // The new documents alone can be too many. The last change has the newest one, which always stays.
  for (int i = 0; i < given - 1 && is_too_full(); ++i) {
    const v1::Change& change = write->changes(i);
    if (change.added() && !change.document().empty()) remove(change.shard_key(), change.id(), change.document());
  }
  return oldest->status();
}

}  // namespace terrane::shard
