// Applies the entries that concern indexes, and keeps values unique.
#include <algorithm>
#include <map>
#include <utility>

#include "common/status.h"
#include "ownership/ownership_result.h"
#include "rpc/transaction_errors.h"
#include "shard/state/applier.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;

void Applier::ApplySetIndexes(Position position, const v1::SetIndexes& entry, ApplyResult* result) {
  const CopyId copy(entry.copy_id());
  EntryResult outcome = ownership_.OfCopy(copy).empty()
                            ? Refuse(Outcome::kNoSuchChunk, StrCat("copy ", copy.value(), " is not here"))
                            : indexes_.ApplySet(entry, position, batch_.get());
  result->status = ToStatus(outcome, MoveRef());
  result->value = std::move(outcome);
}

absl::Status Applier::ApplyIndexRange(Position position, const v1::IndexRange& entry, ApplyResult* result) {
  const CopyId copy(entry.copy_id());
  const std::vector<uint32_t> indexes = indexes_.Begin(entry);
  EntryResult outcome = Done(indexes.empty() ? Outcome::kAlready : Outcome::kApplied, position);
  if (!indexes.empty()) {
    // Apply() has committed all entries before this one, so the view shows them.
    const auto view = store_->View(copy);
    if (!view.ok()) return view.status();  // the copy has chunks, so it is not being dropped
    int64_t documents = 0;
    const DocumentPlace to(entry.to().shard_key(), entry.to().id());
    auto cursor = (*view)->Documents(copy, {.min = entry.from().shard_key(), .max = std::nullopt});
    if (entry.has_from()) cursor->SeekAfter(entry.from().shard_key(), entry.from().id());
    for (; cursor->Valid(); cursor->Next()) {
      const DocumentPlace place(cursor->shard_key(), cursor->id());
      if (entry.has_to() && place > to) break;
      // Documents of a chunk that has moved away are removed by each replica in its own time.
      if (ownership_.At(copy, place.first) == nullptr) continue;
      ++documents;
      for (const uint32_t index : indexes) indexes_.Add(copy, index, place, cursor->document(), batch_.get());
    }
    TERRANE_RETURN_IF_ERROR(cursor->status());
    indexes_.Finish(entry, indexes, documents);
  }
  result->value = std::move(outcome);
  return absl::OkStatus();
}

void Applier::ApplyEndIndexCheck(Position position, const v1::EndIndexCheck& entry, ApplyResult* result) {
  EntryResult outcome = indexes_.ApplyEndCheck(entry, position, batch_.get());
  result->status = ToStatus(outcome, MoveRef());
  result->value = std::move(outcome);
}

absl::Status Applier::FindDuplicates(CopyId copy, const v1::WriteEntry& write, absl::Status* duplicate) {
  const IndexesOfCopy* indexes = indexes_.Find(copy);
  if (indexes == nullptr || !indexes->ChecksUnique()) return absl::OkStatus();
  // All changes take effect at once, so the other documents of this entry count as they will be.
  std::map<DocumentPlace, std::string_view> documents;
  for (const v1::Change& change : write.changes()) {
    if (change.deleted() || !change.document().empty()) {
      documents[{change.shard_key(), change.id()}] = change.document();
    }
  }
  for (const CopyIndex& index : indexes->indexes) {
    if (!index.ChecksUnique()) continue;
    std::map<std::string, DocumentPlace, std::less<>> taken;
    for (const auto& [place, document] : documents) {
      if (document.empty()) continue;
      const auto entries = index.key->EntriesOf(document);
      if (!entries.ok()) continue;  // then the index fails
      for (const std::string& values : entries->values) {
        if (!taken.emplace(values, place).second) {
          *duplicate = DuplicateValues(index, values);
          return absl::OkStatus();
        }
        TERRANE_ASSIGN_OR_RETURN(const auto others, batch_->FindIndexed(copy, index.id(), values));
        for (const auto& [shard_key, id] : others) {
          if (documents.contains({shard_key, id}) || ownership_.At(copy, shard_key) == nullptr) continue;
          *duplicate = DuplicateValues(index, values);
          return absl::OkStatus();
        }
        if (IsTaken(copy, index, values)) {
          *duplicate = rpc::DocumentLocked();
          return absl::OkStatus();
        }
      }
    }
  }
  return absl::OkStatus();
}

std::shared_ptr<const IndexesOfCopy> Applier::IndexesOf(CopyId copy) const {
  const std::shared_ptr<const Indexes::Map> all = AllIndexes();
  const auto found = all->find(copy);
  return found == all->end() ? nullptr : found->second;
}

std::shared_ptr<const Indexes::Map> Applier::AllIndexes() const {
  std::lock_guard lock(view_mutex_);
  return index_view_;
}

void Applier::PublishIndexes() {
  auto view = std::make_shared<const Indexes::Map>(indexes_.View());
  std::lock_guard lock(view_mutex_);
  index_view_.swap(view);
  index_changes_ = (index_changes_ | 1) + 1;
}

}  // namespace terrane::shard
