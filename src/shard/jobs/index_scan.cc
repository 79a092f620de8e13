#include "shard/jobs/index_scan.h"

#include "common/base/status.h"
#include "shard/jobs/index_proof.h"

namespace terrane::shard {
namespace {

// Reading a document is this much cheaper than copying it.
constexpr size_t kScannedForOneCopied = 4;

}  // namespace

IndexScan::IndexScan(storage::Store* store, CopyId copy, KeyRange range, size_t indexes, const Options& options,
                     storage::EntrySorter::CheckRoom check_room)
    : store_(*store),
      copy_(copy),
      range_(std::move(range)),
      options_(options),
      sorter_(store_.SegmentPath(""), options.memory, std::move(check_room)),
      findings_(indexes) {}

absl::StatusOr<size_t> IndexScan::Advance(const Ownership& ownership, std::span<const document::IndexKey* const> keys) {
  if (++slices_ % options_.slices_of_a_view == 0 || documents_ == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(const auto view, store_.View(copy_));
    documents_ = view->Documents(copy_, {.min = next_document_ ? next_document_->first : range_.min, .max = range_.max},
                                 /*for_scan=*/true);
    if (next_document_) documents_->Seek(next_document_->first, next_document_->second);
  }
  const size_t entry_bytes_before = entry_bytes_;
  size_t document_bytes = 0;
  const auto work = [&] { return document_bytes / kScannedForOneCopied + entry_bytes_ - entry_bytes_before; };
  const OwnedChunk* chunk = nullptr;
  for (; documents_->Valid(); documents_->Next()) {
    const DocumentPlace place(documents_->shard_key(), documents_->id());
    if (work() >= options_.slice_bytes) {
      next_document_ = place;
      return work();
    }
    document_bytes += documents_->document().size();
    if (chunk == nullptr || !chunk->range.Contains(place.first)) chunk = ownership.At(copy_, place.first);
    // A released chunk may return as a standby. The documents of a dropped one only wait for their removal.
    if (chunk != nullptr) TERRANE_RETURN_IF_ERROR(AddDocument(place, documents_->document(), keys));
  }
  TERRANE_RETURN_IF_ERROR(documents_->status());
  documents_.reset();
  TERRANE_RETURN_IF_ERROR(sorter_.Finish());
  is_done_ = true;
  return work();
}

absl::Status IndexScan::AddDocument(const DocumentPlace& place, std::string_view document,
                                    std::span<const document::IndexKey* const> keys) {
  ++documents_read_;
  document_bytes_ += document.size();
  for (size_t i = 0; i < keys.size(); ++i) {
    Findings& findings = findings_[i];
    if (keys[i] == nullptr || !findings.problem.empty()) continue;
    const auto entries = keys[i]->EntriesOf(document);
    if (!entries.ok()) {
      findings.problem = WhyNotIndexable(place, entries.status());
      continue;
    }
    findings.array_fields |= entries->array_fields;
    findings.types |= entries->types;
    for (const std::string& values : entries->values) {
      TERRANE_RETURN_IF_ERROR(sorter_.Add({static_cast<uint8_t>(i), values, place.first, place.second}));
      AddToSum({values, place.first, place.second}, &findings.sum);
      entry_bytes_ += values.size() + place.first.size() + place.second.size();
      ++entries_;
    }
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
