#include "shard/jobs/index_steps.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/status.h"
#include "ownership/state_records.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

bool SamePlace(const v1::CopyIndex& a, const v1::CopyIndex& b) {
  return a.has_reached() == b.has_reached() && a.reached().shard_key() == b.reached().shard_key() &&
         a.reached().id() == b.reached().id();
}

absl::StatusOr<v1::ShardEntry> NextRange(const storage::ReadView& view, CopyId copy, const IndexesOfCopy& indexes,
                                         const IndexStepOptions& options) {
  v1::ShardEntry entry;
  v1::IndexRange* range = entry.mutable_index_range();
  range->set_copy_id(copy.value());
  const CopyIndex* first = nullptr;
  for (const CopyIndex& index : indexes.indexes) {
    if (index.record.state() != v1::CopyIndex::ADDING) continue;
    if (first == nullptr) first = &index;
    // Indexes at the same place are built together, so the documents are read once for all.
    if (SamePlace(index.record, first->record)) range->add_indexes(index.id());
  }
  if (first->record.has_reached()) *range->mutable_from() = first->record.reached();
  auto cursor = view.Documents(copy, {.min = range->from().shard_key(), .max = std::nullopt});
  if (range->has_from()) cursor->SeekAfter(range->from().shard_key(), range->from().id());
  size_t documents = 0;
  size_t bytes = 0;
  for (; cursor->Valid(); cursor->Next()) {
    bytes += cursor->document().size();
    if (++documents < options.range_documents && bytes < options.range_bytes) continue;
    range->mutable_to()->set_shard_key(std::string(cursor->shard_key()));
    range->mutable_to()->set_id(std::string(cursor->id()));
    break;
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return entry;
}

// Searches for documents with equal values. The view is newer than the state CHECKING, from which on no write adds an
// equal value.
absl::StatusOr<v1::ShardEntry> Check(const storage::ReadView& view, const Ownership& ownership, CopyId copy,
                                     const CopyIndex& index, const std::function<bool()>& stopping) {
  v1::ShardEntry entry;
  v1::EndIndexCheck* end = entry.mutable_end_index_check();
  end->set_copy_id(copy.value());
  end->set_index(index.id());
  std::string last;
  bool any = false;
  auto cursor = view.IndexEntries(copy, index.id(), KeyRange());
  for (size_t visited = 1; cursor->Valid(); cursor->Next(), ++visited) {
    if (visited % 10'000 == 0 && stopping()) return absl::CancelledError("stopping");
    // The owner checks the keys of a released chunk or a standby, whose documents may be outdated.
    const OwnedChunk* const chunk = ownership.At(copy, cursor->shard_key());
    if (chunk == nullptr || chunk->moved_to.token() != 0) continue;
    if (any && cursor->values() == last) {
      end->set_problem(StrCat("two documents have the same value: ", index.key->Describe(last)));
      return entry;
    }
    any = true;
    last = cursor->values();
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return entry;
}

}  // namespace

bool HasDocuments(const Ownership& ownership, CopyId copy) {
  return std::ranges::all_of(ownership.OfCopy(copy), [](const OwnedChunk* chunk) {
    return chunk->state != ChunkState::kImporting ||
           (chunk->import->Covers(chunk->range) && chunk->import->open_position.value() == 0);
  });
}

absl::StatusOr<v1::ShardEntry> NextIndexStep(storage::Store& store, const Ownership& ownership, CopyId copy,
                                             const IndexesOfCopy& indexes, const IndexStepOptions& options,
                                             const std::function<bool()>& stopping) {
  TERRANE_ASSIGN_OR_RETURN(const auto view, store.View(copy));
  const auto checking = std::ranges::find_if(
      indexes.indexes, [](const CopyIndex& index) { return index.record.state() == v1::CopyIndex::CHECKING; });
  if (checking != indexes.indexes.end()) return Check(*view, ownership, copy, *checking, stopping);
  return NextRange(*view, copy, indexes, options);
}

bool MustSet(const IndexesOfCopy* known, const v1::SetIndexes& entry) {
  if (known == nullptr) return !entry.indexes().empty() || entry.has_write_gate();
  return known->schema_revision < entry.schema_revision();
}

v1::IndexesStatus StatusOfIndexes(const IndexesOfCopy* known, const v1::SetIndexes& entry) {
  v1::IndexesStatus status;
  status.set_schema_revision(known == nullptr ? entry.schema_revision() : known->schema_revision);
  status.set_settled(known == nullptr || known->Settled());
  if (known != nullptr) {
    for (const CopyIndex& index : known->indexes) *status.add_indexes() = index.record;
  }
  return status;
}

}  // namespace terrane::shard
