// Applies the entries that concern indexes.
#include <algorithm>
#include <set>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/ownership_result.h"
#include "shard/state/applier.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;

absl::Status Applier::ApplySetIndexes(Position position, const v1::SetIndexes& entry, ApplyResult* result) {
  const CopyId copy(entry.copy_id());
  EntryResult outcome = Refuse(Outcome::kNoSuchChunk, StrCat("copy ", copy.value(), " is not here"));
  if (!ownership_.OfCopy(copy).empty()) {
    TERRANE_ASSIGN_OR_RETURN(outcome, indexes_.ApplySet(entry, position, batch_.get()));
  }
  if (outcome.outcome == Outcome::kApplied && entry.at_once()) TERRANE_RETURN_IF_ERROR(BuildAtOnce(position, copy));
  result->status = ToStatus(outcome, MoveRef());
  result->value = std::move(outcome);
  return absl::OkStatus();
}

absl::Status Applier::SetFirstSchema(Position position, const v1::SetIndexes& schema) {
  const CopyId copy(schema.copy_id());
  if (ownership_.OfCopy(copy).empty()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const EntryResult set, indexes_.ApplySet(schema, position, batch_.get()));
  if (set.outcome != Outcome::kApplied) return absl::OkStatus();
  v1::IndexRange all;
  v1::EndIndexCheck checked;
  all.set_copy_id(copy.value());
  checked.set_copy_id(copy.value());
  for (const v1::Index& index : schema.indexes()) {
    indexes_.Finish(all, {index.id()}, /*documents=*/0);
    checked.set_index(index.id());
    indexes_.ApplyEndCheck(checked, position, batch_.get());
  }
  return absl::OkStatus();
}

absl::Status Applier::BuildAtOnce(Position position, CopyId copy) {
  if (FindPrepared(prepared_.list(), [&](const Prepared& one) { return one.LocksIn(copy, KeyRange()); }) != nullptr)
    return absl::OkStatus();
  v1::IndexRange all;
  all.set_copy_id(copy.value());
  for (const CopyIndex& index : indexes_.Find(copy)->indexes) all.add_indexes(index.id());
  ApplyResult unused;
  TERRANE_RETURN_IF_ERROR(ApplyIndexRange(position, all, &unused));
  for (const uint32_t id : all.indexes()) {
    const CopyIndex& index = *indexes_.Find(copy, id);
    if (!index.Is(v1::CopyIndex::CHECKING)) continue;
    v1::EndIndexCheck end;
    end.set_copy_id(copy.value());
    end.set_index(id);
    std::set<std::string> seen;
    TERRANE_RETURN_IF_ERROR(VisitDocuments(all, [&](const OwnedChunk& chunk, const storage::DocumentCursor& cursor) {
      const auto entries = index.key->EntriesOf(cursor.document());
      // The owner checks the keys of a released chunk or a standby.
      if (!entries.ok() || chunk.moved_to.token() != 0) return;
      for (const std::string& values : entries->values) {
        if (seen.insert(values).second || !end.problem().empty()) continue;
        end.set_problem(WhyNotUnique(index, values));
        // The values are sort keys, so name a document. Below level 20, older replicas must store the same text.
        if (!index.key->collation().is_simple() && index.record.takes_large())
          StrAppend(end.mutable_problem(), "; one is ", NameOfDocument({cursor.shard_key(), cursor.id()}));
      }
    }));
    indexes_.ApplyEndCheck(end, position, batch_.get());
  }
  return absl::OkStatus();
}

absl::Status Applier::VisitDocuments(
    const v1::IndexRange& range, const std::function<void(const OwnedChunk&, const storage::DocumentCursor&)>& visit) {
  const CopyId copy(range.copy_id());
  // Apply() has committed all entries before this one, so the view shows them. The copy has chunks, so it is not being
  // dropped.
  TERRANE_ASSIGN_OR_RETURN(const auto view, store_->View(copy));
  const DocumentPlace to(range.to().shard_key(), range.to().id());
  const auto cursor = view->Documents(copy, {.min = range.from().shard_key(), .max = std::nullopt});
  if (range.has_from()) cursor->SeekAfter(range.from().shard_key(), range.from().id());
  for (; cursor->Valid(); cursor->Next()) {
    if (range.has_to() && DocumentPlace(cursor->shard_key(), cursor->id()) > to) break;
    // Documents of a chunk that has moved away are removed by each replica in its own time.
    if (const OwnedChunk* chunk = std::as_const(ownership_).At(copy, cursor->shard_key())) visit(*chunk, *cursor);
  }
  return cursor->status();
}

absl::Status Applier::ApplyIndexRange(Position position, const v1::IndexRange& entry, ApplyResult* result) {
  const std::vector<uint32_t> indexes = indexes_.Begin(entry);
  result->value = Done(indexes.empty() ? Outcome::kAlready : Outcome::kApplied, position);
  if (indexes.empty()) return absl::OkStatus();
  int64_t documents = 0;
  TERRANE_RETURN_IF_ERROR(VisitDocuments(entry, [&](const OwnedChunk& chunk, const storage::DocumentCursor& cursor) {
    ++documents;
    for (const uint32_t index : indexes)
      indexes_.Add(chunk.copy, index, {cursor.shard_key(), cursor.id()}, cursor.document(), batch_.get());
  }));
  indexes_.Finish(entry, indexes, documents);
  return absl::OkStatus();
}

absl::Status Applier::ApplyBuildStep(Position position, const v1::IndexBuildStep& step, ApplyResult* result) {
  const bool is_due = indexes_.IsDue(step);
  result->value = Done(is_due ? Outcome::kApplied : Outcome::kAlready, position);
  if (!is_due) return absl::OkStatus();
  if (!step.files().empty()) {
    v1::IngestSegment segment;
    segment.set_copy_id(step.copy_id());
    *segment.mutable_files() = step.files();
    TERRANE_RETURN_IF_ERROR(AddFiles(position, segment));
  }
  TERRANE_ASSIGN_OR_RETURN(const auto view, store_->View(CopyId(step.copy_id())));
  TERRANE_RETURN_IF_ERROR(indexes_.ApplyStep(step, *view, batch_.get()));
  return Commit(position);
}

absl::Status Applier::ApplyRepairIndexes(const v1::RepairIndexes& entry) {
  const CopyId copy(entry.copy_id());
  for (const v1::WrongIndexEntry& wrong : entry.entries()) {
    const EntryPlace place = EntryAt(wrong.place());
    if (std::as_const(ownership_).At(copy, place.shard_key) == nullptr) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto document, batch_->GetDocument(copy, place.shard_key, place.id));
    indexes_.Repair(copy, wrong.index(), place, document, batch_.get());
  }
  return absl::OkStatus();
}

void Applier::ApplyEndIndexCheck(Position position, const v1::EndIndexCheck& entry, ApplyResult* result) {
  EntryResult outcome = indexes_.ApplyEndCheck(entry, position, batch_.get());
  result->status = ToStatus(outcome, MoveRef());
  result->value = std::move(outcome);
}

std::shared_ptr<const IndexesOfCopy> Applier::IndexesOf(CopyId copy) const {
  const std::shared_ptr<const Indexes::Map> all = AllIndexes();
  const auto* const found = all->Find(copy);
  return found == nullptr ? nullptr : *found;
}

std::shared_ptr<const Indexes::Map> Applier::AllIndexes() const {
  return index_view_.Get();
}

void Applier::PublishIndexes() {
  index_view_.Set(std::make_shared<const Indexes::Map>(indexes_.View()));
  index_changes_ = (index_changes_ | 1) + 1;
}

}  // namespace terrane::shard
