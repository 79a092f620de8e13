#include "shard/jobs/index_steps.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "migration/ownership/state_records.h"
#include "shard/jobs/equal_values.h"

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
                                     const CopyIndex& index, const IndexSteps::Worked& worked) {
  v1::ShardEntry entry;
  v1::EndIndexCheck* end = entry.mutable_end_index_check();
  end->set_copy_id(copy.value());
  end->set_index(index.id());
  // The owner checks the keys of a released chunk or a standby, whose documents may be outdated.
  const auto counts = [&](std::string_view shard_key) {
    const OwnedChunk* const chunk = ownership.At(copy, shard_key);
    return chunk != nullptr && chunk->moved_to.token() == 0;
  };
  const auto fail = [&](const EntryPlace&, const EntryPlace& second) {
    end->set_problem(WhyNotUnique(index, second.values));
    // The values are sort keys, so name a document that users can find.
    if (!index.key->collation().is_simple())
      StrAppend(end->mutable_problem(), "; one is ", NameOfDocument({second.shard_key, second.id}));
    return false;
  };
  TERRANE_RETURN_IF_ERROR(FindEqualValues(view, copy, index, {counts, worked, fail}));
  return entry;
}

// No side record is added any more. So the step will find at most those of the view.
absl::StatusOr<v1::ShardEntry> NextFold(const storage::ReadView& view, CopyId copy, const CopyIndex& index,
                                        const IndexStepOptions& options) {
  v1::ShardEntry entry;
  v1::IndexBuildStep& step = *entry.mutable_index_build_step();
  step.set_kind(v1::IndexBuildStep::FOLD);
  step.set_copy_id(copy.value());
  step.set_index(index.id());
  step.set_build(index.record.build());
  *step.mutable_after() = index.record.done();
  const auto record = view.IndexEntries(copy, index.changed_prefix(), RangeOfFold(step));
  // A side record is about twice the work of a document.
  for (size_t count = 2; record->Valid() && count < options.range_documents; count += 2) record->Next();
  TERRANE_RETURN_IF_ERROR(record->status());
  if (record->Valid()) *step.mutable_last() = SavePlace(EntryAt(*record));
  return entry;
}

v1::ShardEntry BeginSorting(CopyId copy, const IndexesOfCopy& indexes) {
  v1::ShardEntry entry;
  entry.mutable_begin_index_build()->set_copy_id(copy.value());
  for (const CopyIndex& index : indexes.indexes) {
    if (index.Is(v1::CopyIndex::ADDING)) entry.mutable_begin_index_build()->add_indexes(index.id());
  }
  return entry;
}

}  // namespace

bool HasDocuments(const Ownership& ownership, CopyId copy) {
  return std::ranges::all_of(ownership.OfCopy(copy), [](const OwnedChunk* chunk) {
    return chunk->state != ChunkState::kImporting ||
           (chunk->import->Covers(chunk->range) && chunk->import->open_position.value() == 0);
  });
}

storage::Digest SizeOfCopy(storage::Store& store, const Ownership& ownership, CopyId copy) {
  const auto view = store.View();
  storage::Digest size;
  for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
    // The chunk's own digest is old, but the record may be gone by now.
    const auto record = view->GetState(ProgressRecord(copy, chunk->range.min)).value_or(std::nullopt);
    v1::ChunkProgress progress;
    size += record && progress.ParseFromString(*record) ? storage::FromProto(progress.digest().documents())
                                                        : chunk->digest.documents;
  }
  return size;
}

bool IsTiny(storage::Store& store, const Ownership& ownership, CopyId copy, const IndexStepOptions& options) {
  const storage::Digest size = SizeOfCopy(store, ownership, copy);
  return std::cmp_less(size.count, options.range_documents) && std::cmp_less(size.bytes, options.range_bytes) &&
         HasDocuments(ownership, copy) && std::ranges::none_of(ownership.dropping(), [&](const v1::DropCopy& part) {
           return part.copy_id() == copy.value();
         });
}

bool WaitsForTransactions(const IndexesOfCopy& indexes) {
  return indexes.Has(v1::CopyIndex::ADDING) || indexes.Has(v1::CopyIndex::FOLDING) ||
         indexes.Has(v1::CopyIndex::CHECKING);
}

absl::StatusOr<std::optional<v1::ShardEntry>> IndexSteps::Next(const Ownership& ownership, const IndexesOfCopy& indexes,
                                                               bool may_sort, const Worked& worked) {
  if (sort_ && std::ranges::none_of(indexes.indexes, [this](const CopyIndex& index) { return sort_->Has(index); })) {
    sort_.reset();
    scanned_in_vain_ = 0;
  }
  if (!WaitsForTransactions(indexes)) return Sort(ownership, indexes, worked);
  TERRANE_ASSIGN_OR_RETURN(const auto view, store_.View(copy_));
  for (const CopyIndex& index : indexes.indexes) {
    if (index.Is(v1::CopyIndex::CHECKING)) return Check(*view, ownership, copy_, index, worked);
    if (index.Is(v1::CopyIndex::FOLDING)) return NextFold(*view, copy_, index, options_);
  }
  if (may_sort && !IsTiny(store_, ownership, copy_, options_)) return BeginSorting(copy_, indexes);
  return NextRange(*view, copy_, indexes, options_);
}

absl::StatusOr<std::optional<v1::ShardEntry>> IndexSteps::Sort(const Ownership& ownership, const IndexesOfCopy& indexes,
                                                               const Worked& worked) {
  // The indexes of one command arrive one by one. Beginning again lets them share a pass, and costs at most half of one.
  const auto is_new = [this](const CopyIndex& index) { return index.Is(v1::CopyIndex::SORTING) && !sort_->Has(index); };
  if (sort_ && std::ranges::any_of(indexes.indexes, is_new) && scanned_in_vain_ + sort_->scanned() < documents_ / 2) {
    scanned_in_vain_ += sort_->scanned();
    sort_.reset();
  }
  if (!sort_) {
    sort_.emplace(&store_, copy_, indexes, options_.sort);
    documents_ = SizeOfCopy(store_, ownership, copy_).count;
  }
  absl::StatusOr<std::optional<v1::IndexBuildStep>> step = sort_->Advance(ownership, indexes, worked);
  if (!step.ok()) {
    sort_.reset();
    return step.status();
  }
  std::optional<v1::ShardEntry> entry;
  if (*step) *entry.emplace().mutable_index_build_step() = **std::move(step);
  return entry;
}

void IndexSteps::Rest() {
  if (sort_) sort_->Rest();
}

std::optional<double> IndexSteps::Progress() const {
  return sort_ ? std::optional(sort_->Progress(documents_)) : std::nullopt;
}

bool MustSet(const IndexesOfCopy* known, const v1::SetIndexes& entry) {
  if (known != nullptr) return known->schema_revision < entry.schema_revision();
  return !entry.indexes().empty() || entry.has_write_gate() || entry.has_options() || entry.name_revision() != 0;
}

bool MustOutlastPrepared(const IndexesOfCopy& known, const v1::SetIndexes& entry) {
  const auto is_filling = [](const v1::Index& index) { return index.global().stage() == v1::GlobalIndex::FILLING; };
  if (known.name_revision != 0) return true;
  return std::ranges::any_of(entry.indexes(), is_filling) || known.write_gate.closed() || known.validator != nullptr ||
         !known.validator_problem.ok();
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
