#include "shard/jobs/index_proof.h"

#include <algorithm>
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

// Later on, the pending files are those of the next index.
void IndexProof::AwaitFilesOnce(bool* has_awaited, std::string* problem) const {
  if (!await_files_ || std::exchange(*has_awaited, true)) return;
  if (const absl::Status added = await_files_(copy_); !added.ok())
    *problem = StrCat("a file of the index could not be added: ", MessageOf(added));
}

absl::Status IndexProof::Open() {
  if (stored_ != nullptr) return absl::OkStatus();
  AwaitFilesOnce(&has_awaited_, &problem_);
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
  AddToSum(sorted, &compared_);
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
  return absl::OkStatus();
}

std::vector<size_t> IndexProof::OpenPieces(size_t most) {
  if (pieces_.empty()) {
    const size_t count = std::min(most, cuts_.size() + 1);
    pieces_.push_back({.passed = passed_, .last = std::nullopt});
    for (size_t i = 1; i < count; ++i) {
      const terrane::v1::IndexPlace& cut = cuts_[i * (cuts_.size() + 1) / count - 1];
      pieces_.back().last = cut;
      pieces_.push_back({.passed = cut, .last = std::nullopt});
    }
    cuts_ = {};
  }
  std::vector<size_t> open;
  for (size_t i = 0; i < pieces_.size(); ++i) {
    if (!pieces_[i].is_summed) open.push_back(i);
  }
  return open;
}

absl::StatusOr<size_t> IndexProof::Sum(size_t number, size_t bytes) {
  Piece& piece = pieces_[number];
  AwaitFilesOnce(&piece.has_awaited, &piece.problem);
  TERRANE_ASSIGN_OR_RETURN(const auto view, store_->View(copy_));
  const auto stored = view->ScanIndex(copy_, prefix_);
  if (piece.passed) stored->SeekAfter(piece.passed->values(), piece.passed->shard_key(), piece.passed->id());
  const EntryPlace last = piece.last ? EntryAt(*piece.last) : EntryPlace();
  storage::Digest sum;  // the sums of the pieces share cache lines
  size_t read = 0;
  for (; stored->Valid(); stored->Next()) {
    const EntryPlace entry = EntryAt(*stored);
    if (piece.last && last < entry) break;
    AddToSum(entry, &sum);
    read += entry.values.size() + entry.shard_key.size() + entry.id.size();
    if (read < bytes) continue;
    piece.passed = SavePlace(entry);
    break;
  }
  TERRANE_RETURN_IF_ERROR(stored->status());
  piece.sum += sum;
  piece.is_summed = read < bytes;
  return read;
}

bool IndexProof::HasSummed() const {
  return !pieces_.empty() && std::ranges::all_of(pieces_, &Piece::is_summed);
}

storage::Digest IndexProof::Total() const {
  storage::Digest total = compared_;
  for (const Piece& piece : pieces_) total += piece.sum;
  return total;
}

const std::string& IndexProof::Problem() const {
  const auto failed = std::ranges::find_if(pieces_, [](const Piece& piece) { return !piece.problem.empty(); });
  return problem_.empty() && failed != pieces_.end() ? failed->problem : problem_;
}

}  // namespace terrane::shard
