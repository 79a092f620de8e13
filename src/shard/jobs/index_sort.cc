#include "shard/jobs/index_sort.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/base/units.h"
#include "storage/joined.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// Reading a document is this much cheaper than copying it.
constexpr size_t kScannedForOneCopied = 4;
constexpr double kShareOfTheScan = 0.6;

size_t BytesOfEntry(const EntryPlace& place) {
  return place.values.size() + place.shard_key.size() + place.id.size();
}

bool IsSameSort(const CopyIndex& begun, const CopyIndex& now) {
  return now.Is(v1::CopyIndex::SORTING) && now.id() == begun.id() && now.record.build() == begun.record.build();
}

}  // namespace

IndexSort::IndexSort(storage::Store* store, CopyId copy, const IndexesOfCopy& indexes, const IndexSortOptions& options)
    : store_(*store), copy_(copy), options_(options) {
  for (const CopyIndex& index : indexes.indexes) {
    if (index.Is(v1::CopyIndex::SORTING) && targets_.size() <= UINT8_MAX) targets_.emplace_back().index = index;
  }
  sorter_.emplace(store_.SegmentPath(""), options.memory, [this](uint64_t bytes) { return CheckRoom(bytes); });
}

bool IndexSort::Has(const CopyIndex& index) const {
  return std::ranges::any_of(targets_, [&](const Target& target) { return IsSameSort(target.index, index); });
}

double IndexSort::Progress(int64_t documents) const {
  const auto share = [](int64_t part, int64_t all) {
    return part >= all ? 1 : static_cast<double>(part) / static_cast<double>(all);
  };
  return is_scanned_ ? kShareOfTheScan + (1 - kShareOfTheScan) * share(passed_, entries_)
                     : kShareOfTheScan * share(scanned_, documents);
}

// A build gives up before the writes of applications would be refused.
absl::Status IndexSort::CheckRoom(uint64_t bytes) const {
  TERRANE_ASSIGN_OR_RETURN(const storage::DiskUsage disk, store_.Disk());
  const uint64_t needed = bytes + disk.reserve_bytes + disk.reserve_bytes / 4;
  if (disk.total_bytes == 0 || disk.free_bytes >= needed) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted, "the disk of ", disk.disk, " is too full: it has ",
                    FormatBytes(static_cast<int64_t>(disk.free_bytes)), " free, and the next step of the build needs ",
                    FormatBytes(static_cast<int64_t>(needed)), " with the reserve");
}

v1::IndexBuildStep IndexSort::StepFor(const Target& target, v1::IndexBuildStep::Kind kind) const {
  v1::IndexBuildStep step;
  step.set_kind(kind);
  step.set_copy_id(copy_.value());
  step.set_index(target.index.id());
  step.set_build(target.index.record.build());
  *step.mutable_after() = target.now->record.done();
  step.set_arrays(target.array_fields != 0);
  step.set_array_fields(target.array_fields);
  if (target.index.record.has_types()) step.set_types(target.types);
  step.set_problem(target.problem);
  return step;
}

absl::StatusOr<IndexSort::Slice> IndexSort::Advance(const Ownership& ownership, const IndexesOfCopy& indexes) {
  Slice slice;
  for (Target& target : targets_) {
    target.now = indexes.Find(target.index.id());
    if (target.now != nullptr && !IsSameSort(target.index, *target.now)) target.now = nullptr;
    if (target.now == nullptr || target.problem.empty()) continue;
    slice.step = StepFor(target, v1::IndexBuildStep::FAIL);
    return slice;
  }
  const absl::Status status = is_scanned_ ? WriteFiles(&slice) : Scan(ownership, &slice);
  if (!absl::IsResourceExhausted(status)) {
    TERRANE_RETURN_IF_ERROR(status);
    return slice;
  }
  sorter_.reset();
  file_.reset();
  for (Target& target : targets_) target.problem = MessageOf(status);
  return slice;
}

absl::Status IndexSort::Scan(const Ownership& ownership, Slice* slice) {
  if (++slices_ % options_.slices_of_a_view == 0 || documents_ == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const auto view, store_.View(copy_));
    documents_ = view->Documents(copy_, {.min = next_document_ ? next_document_->first : "", .max = std::nullopt},
                                 /*for_scan=*/true);
    if (next_document_) documents_->Seek(next_document_->first, next_document_->second);
  }
  const OwnedChunk* chunk = nullptr;
  for (; documents_->Valid(); documents_->Next()) {
    const DocumentPlace place(documents_->shard_key(), documents_->id());
    if (slice->bytes >= options_.slice_bytes) {
      next_document_ = place;
      return absl::OkStatus();
    }
    slice->bytes += documents_->document().size() / kScannedForOneCopied;
    if (chunk == nullptr || !chunk->range.Contains(place.first)) chunk = ownership.At(copy_, place.first);
    // A released chunk may return as a standby. The documents of a dropped one only wait for their removal.
    if (chunk != nullptr) TERRANE_RETURN_IF_ERROR(AddDocument(place, documents_->document(), slice));
  }
  TERRANE_RETURN_IF_ERROR(documents_->status());
  documents_.reset();
  is_scanned_ = true;
  return sorter_->Finish();
}

absl::Status IndexSort::AddDocument(const DocumentPlace& place, std::string_view document, Slice* slice) {
  ++scanned_;
  for (size_t i = 0; i < targets_.size(); ++i) {
    Target& target = targets_[i];
    if (target.now == nullptr || !target.problem.empty()) continue;
    const auto entries = target.index.key->EntriesOf(document);
    if (!entries.ok()) {
      target.problem = WhyNotIndexable(place, entries.status());
      continue;
    }
    target.array_fields |= entries->array_fields;
    target.types |= entries->types;
    for (const std::string& values : entries->values) {
      TERRANE_RETURN_IF_ERROR(sorter_->Add({static_cast<uint8_t>(i), values, place.first, place.second}));
      slice->bytes += BytesOfEntry({values, place.first, place.second});
      scanned_bytes_ += BytesOfEntry({values, place.first, place.second});
      ++entries_;
    }
  }
  return absl::OkStatus();
}

absl::Status IndexSort::WriteEntry(const Target& target, const EntryPlace& place) {
  if (file_ == nullptr) {
    if (place <= EntryAt(target.now->record.done())) return absl::OkStatus();
    const size_t rest = static_cast<size_t>(entries_ - passed_) * BytesOfEntry(place);
    TERRANE_RETURN_IF_ERROR(CheckRoom(std::min(options_.file_bytes, rest)));
    TERRANE_ASSIGN_OR_RETURN(file_, store_.NewSegment(copy_, StrCat("b", target.index.record.build())));
    file_step_ = StepFor(target, v1::IndexBuildStep::INGEST);
    file_bytes_ = 0;
  }
  file_bytes_ += BytesOfEntry(place);
  storage::JoinAt(0, &last_bytes_, place.values, place.shard_key, place.id);
  const char* const key = last_bytes_.data() + place.values.size();
  last_ = {{last_bytes_.data(), key}, {key, place.shard_key.size()}, {key + place.shard_key.size(), place.id.size()}};
  return file_->AddIndexEntry(target.index.prefix(), place.values, place.shard_key, place.id);
}

absl::Status IndexSort::WriteFiles(Slice* slice) {
  Target& target = targets_[current_];
  if (target.now == nullptr) {
    file_.reset();
  } else if (target.last_file && EntryAt(target.now->record.done()) < EntryAt(target.last_file->last())) {
    if (EntryAt(target.now->record.done()) != EntryAt(target.last_file->after()))
      return Aborted("an earlier sort has added a file meanwhile");
    slice->step = target.last_file;
    return absl::OkStatus();
  }
  for (; HasEntryOfCurrent() && (file_ == nullptr || file_bytes_ < options_.file_bytes); ++passed_) {
    if (slice->bytes >= options_.slice_bytes) return absl::OkStatus();
    const auto [index, values, shard_key, id] = sorter_->entry();
    slice->bytes += BytesOfEntry({values, shard_key, id});
    if (target.now != nullptr) TERRANE_RETURN_IF_ERROR(WriteEntry(target, {values, shard_key, id}));
    TERRANE_RETURN_IF_ERROR(sorter_->Next());
  }
  if (file_ != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const storage::BuiltSegment built, std::exchange(file_, nullptr)->Finish());
    for (const storage::SegmentFile& file : built.files) storage::ToProto(file, file_step_.add_files());
    *file_step_.mutable_last() = SavePlace(last_);
    slice->step = target.last_file = file_step_;
  } else if (target.now != nullptr) {
    slice->step = StepFor(target, v1::IndexBuildStep::END_INGEST);
  } else {
    ++current_;
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
