#include "shard/jobs/index_proof.h"

#include <utility>

#include "common/base/status.h"

namespace terrane::shard {

void AddToSum(const EntryPlace& entry, storage::Digest* sum) {
  sum->Add(storage::HashDocument(entry.shard_key, entry.id, entry.values), entry.values.size());
}

IndexProof::IndexProof(storage::Store* store, CopyId copy, const CopyIndex& index, AwaitFiles await_files)
    : store_(store),
      copy_(copy),
      prefix_(index.prefix()),
      changed_prefix_(index.changed_prefix()),
      await_files_(std::move(await_files)) {}

void IndexProof::Rest() {
  stored_.reset();
  view_.reset();
}

absl::Status IndexProof::Open() {
  if (stored_ != nullptr) return absl::OkStatus();
  // Later on, the pending files are those of the next index.
  if (await_files_ && !std::exchange(has_awaited_, true)) {
    if (const absl::Status added = await_files_(copy_); !added.ok())
      problem_ = StrCat("a file of the index could not be added: ", MessageOf(added));
  }
  TERRANE_ASSIGN_OR_RETURN(view_, store_->View(copy_));
  stored_ = view_->ScanIndex(copy_, prefix_);
  if (passed_) stored_->SeekAfter(passed_->values(), passed_->shard_key(), passed_->id());
  return absl::OkStatus();
}

void IndexProof::Pass(const EntryPlace& place) {
  if (!passed_) passed_.emplace();
  passed_->mutable_values()->assign(place.values);
  passed_->mutable_shard_key()->assign(place.shard_key);
  passed_->mutable_id()->assign(place.id);
}

absl::Status IndexProof::Excuse(const Ownership& ownership, const EntryPlace& entry, std::string_view fault) {
  if (!problem_.empty() || ownership.At(copy_, entry.shard_key) == nullptr) return absl::OkStatus();
  const std::string key = StrCat(entry.values, entry.shard_key, entry.id);
  const auto side = view_->IndexEntries(copy_, changed_prefix_, {key, std::nullopt});
  TERRANE_RETURN_IF_ERROR(side->status());
  if (side->Valid() && EntryAt(*side) == entry) return absl::OkStatus();
  problem_ = StrCat("its files ", fault, " entry for ", NameOfDocument({entry.shard_key, entry.id}),
                    "; the memory or the disk of this replica may be damaged");
  return absl::OkStatus();
}

absl::Status IndexProof::PassStoredBefore(const Ownership& ownership, const EntryPlace& place) {
  TERRANE_RETURN_IF_ERROR(Open());
  for (; stored_->Valid() && EntryAt(*stored_) < place; stored_->Next())
    TERRANE_RETURN_IF_ERROR(Excuse(ownership, EntryAt(*stored_), "have a wrong"));
  return stored_->status();
}

absl::Status IndexProof::Compare(const Ownership& ownership, const EntryPlace& sorted) {
  TERRANE_RETURN_IF_ERROR(PassStoredBefore(ownership, sorted));
  AddToSum(sorted, &sum_);
  Pass(sorted);
  if (!stored_->Valid() || EntryAt(*stored_) != sorted) return Excuse(ownership, sorted, "lack an");
  stored_->Next();
  return absl::OkStatus();
}

absl::Status IndexProof::EndComparison(const Ownership& ownership, const EntryPlace& last) {
  has_compared_ = true;
  if (last == EntryPlace()) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(PassStoredBefore(ownership, last));
  if (stored_->Valid() && EntryAt(*stored_) == last) TERRANE_RETURN_IF_ERROR(Excuse(ownership, last, "have a wrong"));
  Pass(last);
  Rest();
  has_awaited_ = false;
  return absl::OkStatus();
}

absl::StatusOr<size_t> IndexProof::Sum(size_t bytes) {
  TERRANE_RETURN_IF_ERROR(Open());
  size_t read = 0;
  for (; stored_->Valid(); stored_->Next()) {
    const EntryPlace entry = EntryAt(*stored_);
    AddToSum(entry, &sum_);
    read += entry.values.size() + entry.shard_key.size() + entry.id.size();
    if (read < bytes) continue;
    Pass(entry);
    break;
  }
  TERRANE_RETURN_IF_ERROR(stored_->status());
  has_summed_ = !stored_->Valid();
  Rest();
  return read;
}

}  // namespace terrane::shard
