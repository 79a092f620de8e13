#include "shard/jobs/index_sort.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <span>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/side_by_side.h"
#include "migration/transfer/background.h"
#include "storage/joined.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// For the progress: each stage takes as long for one entry as the scan takes for so many bytes of documents.
constexpr double kTimeToSortAnEntry = 400;
constexpr double kTimeToWriteAnEntry = 700;
constexpr double kTimeToProveAnEntry = 250;
// Scans side by side wait for each other after so many slices.
constexpr size_t kSlicesOfARound = 32;
// One merge cannot keep more writers busy.
constexpr size_t kMostFilesOfAStep = 3;
// The threads of a proof can share an index at so many places of each file.
constexpr size_t kCutsInAFile = 8;
// Merging an entry and writing it are each half as much work as copying it.
constexpr size_t kPassesOfAnEntry = 2;
// Reading an entry for the proof is this much cheaper than copying it.
constexpr size_t kProvedForOneCopied = 4;

bool IsSameSort(const CopyIndex& begun, const CopyIndex& now) {
  return now.Is(v1::CopyIndex::SORTING) && now.id() == begun.id() && now.record.build() == begun.record.build();
}

bool HasLaterEntry(const storage::EntrySorter* one, const storage::EntrySorter* other) {
  return one->record() > other->record();
}

EntryPlace PlaceOfRecord(std::string_view record) {
  const storage::EntrySorter::Entry entry = storage::EntrySorter::EntryOf(record);
  return {entry.values, entry.shard_key, entry.id};
}

absl::Status Report(const IndexSort::Worked& worked, size_t bytes) {
  return worked(bytes) ? absl::OkStatus() : absl::CancelledError("stopping");
}

}  // namespace

IndexSort::IndexSort(storage::Store* store, CopyId copy, const IndexesOfCopy& indexes, const IndexSortOptions& options)
    : store_(*store), copy_(copy), options_(options) {
  for (const CopyIndex& index : indexes.indexes) {
    if (index.Is(v1::CopyIndex::SORTING) && targets_.size() <= UINT8_MAX)
      targets_.push_back({.index = index, .proof = IndexProof(store, copy, index, options.await_files)});
  }
}

bool IndexSort::Has(const CopyIndex& index) const {
  return std::ranges::any_of(targets_, [&](const Target& target) { return IsSameSort(target.index, index); });
}

void IndexSort::Rest() {
  for (const auto& scan : scans_) scan->Rest();
}

double IndexSort::Progress(int64_t documents) const {
  const auto entries = static_cast<double>(entries_);
  const double scan = static_cast<double>(document_bytes_) + kTimeToSortAnEntry * entries;
  if (scan == 0) return is_scanned_ ? 1 : 0;
  double done = scan + kTimeToWriteAnEntry * static_cast<double>(passed_);
  for (const Target& target : targets_) done += kTimeToProveAnEntry * static_cast<double>(target.proof.Total().count);
  const double scanned_share =
      is_scanned_ || scanned_ >= documents ? 1 : static_cast<double>(scanned_) / static_cast<double>(documents);
  return std::min(1.0, scanned_share * done / (scan + (kTimeToWriteAnEntry + kTimeToProveAnEntry) * entries));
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
  step.set_arrays(target.findings.array_fields != 0);
  step.set_array_fields(target.findings.array_fields);
  if (target.index.record.has_types()) step.set_types(target.findings.types);
  step.set_problem(target.findings.problem);
  return step;
}

absl::Status IndexSort::SideBySide(size_t count, absl::FunctionRef<absl::Status(size_t)> work) const {
  std::vector<absl::Status> statuses(count);
  const std::thread::id caller = std::this_thread::get_id();
  const IdleWork starts_threads(false);
  WorkSideBySide(options_.helpers, count, options_.threads, [&](size_t i) {
    if (std::this_thread::get_id() != caller) YieldToRequests();
    const IdleWork idle;
    statuses[i] = work(i);
  });
  absl::Status first;
  for (const absl::Status& status : statuses) first.Update(status);
  return first;
}

absl::StatusOr<IndexSort::Step> IndexSort::Advance(const Ownership& ownership, const IndexesOfCopy& indexes,
                                                   const Worked& worked) {
  for (Target& target : targets_) {
    target.now = indexes.Find(target.index.id());
    if (target.now != nullptr && !IsSameSort(target.index, *target.now)) target.now = nullptr;
    if (target.findings.problem.empty()) target.findings.problem = target.proof.Problem();
    if (target.now != nullptr && !target.findings.problem.empty()) return StepFor(target, v1::IndexBuildStep::FAIL);
  }
  absl::StatusOr<Step> step = OpenStep();
  if (step.ok() && !*step) {
    const absl::Status status = is_scanned_ ? WriteFiles(ownership, worked) : Scan(ownership, worked);
    step = status.ok() ? OpenStep() : status;
  }
  if (!absl::IsResourceExhausted(step.status())) return step;
  heap_.clear();
  scans_.clear();
  merged_ = {};
  for (Target& target : targets_) target.findings.problem = MessageOf(step.status());
  return Step();
}

absl::Status IndexSort::BeginScans() {
  TERRANE_ASSIGN_OR_RETURN(
      const std::vector<std::string> cuts,
      store_.CutKeys(copy_, KeyRange(), static_cast<int>(options_.threads), options_.least_piece_bytes));
  const IndexScan::Options options{options_.memory, options_.slice_bytes, options_.slices_of_a_view};
  for (size_t i = 0; i <= cuts.size(); ++i) {
    KeyRange piece{i > 0 ? cuts[i - 1] : "", i < cuts.size() ? std::optional(cuts[i]) : std::nullopt};
    const auto check_room = [this, scans = cuts.size() + 1](uint64_t bytes) { return CheckRoom(scans * bytes); };
    scans_.push_back(
        std::make_unique<IndexScan>(&store_, copy_, std::move(piece), targets_.size(), options, check_room));
  }
  return absl::OkStatus();
}

absl::Status IndexSort::Scan(const Ownership& ownership, const Worked& worked) {
  if (scans_.empty()) TERRANE_RETURN_IF_ERROR(BeginScans());
  std::vector<const document::IndexKey*> keys;
  keys.reserve(targets_.size());
  for (const Target& target : targets_) keys.push_back(target.now != nullptr ? target.index.key.get() : nullptr);
  const size_t slices = scans_.size() > 1 ? kSlicesOfARound : 1;
  TERRANE_RETURN_IF_ERROR(SideBySide(scans_.size(), [&](size_t i) -> absl::Status {
    for (size_t slice = 0; slice < slices && !scans_[i]->is_done(); ++slice) {
      TERRANE_ASSIGN_OR_RETURN(const size_t bytes, scans_[i]->Advance(ownership, keys));
      TERRANE_RETURN_IF_ERROR(Report(worked, bytes));
    }
    return absl::OkStatus();
  }));
  CollectFindings();
  is_scanned_ = std::ranges::all_of(scans_, &IndexScan::is_done);
  for (const auto& scan : scans_) {
    if (is_scanned_ && scan->sorter().Valid()) heap_.push_back(&scan->sorter());
  }
  std::ranges::make_heap(heap_, HasLaterEntry);
  return absl::OkStatus();
}

void IndexSort::CollectFindings() {
  scanned_ = entries_ = 0;
  scanned_bytes_ = document_bytes_ = 0;
  for (Target& target : targets_) target.findings.sum = {};
  for (const auto& scan : scans_) {
    scanned_ += scan->documents();
    document_bytes_ += scan->document_bytes();
    entries_ += scan->entries();
    scanned_bytes_ += scan->entry_bytes();
    for (size_t i = 0; i < targets_.size(); ++i) {
      IndexScan::Findings& all = targets_[i].findings;
      all.array_fields |= scan->findings(i).array_fields;
      all.types |= scan->findings(i).types;
      all.sum += scan->findings(i).sum;
      if (all.problem.empty()) all.problem = scan->findings(i).problem;
    }
  }
}

absl::StatusOr<IndexSort::Step> IndexSort::OpenStep() const {
  for (const Target& target : targets_) {
    if (target.now == nullptr) continue;
    const EntryPlace done = EntryAt(target.now->record.done());
    if (target.last_file && done < EntryAt(target.last_file->last())) {
      if (done != EntryAt(target.last_file->after())) return Aborted("an earlier sort has added a file meanwhile");
      return target.last_file;
    }
    if (!target.proof.HasSummed() || !target.proof.Problem().empty()) continue;
    if (target.proof.Total() != target.findings.sum)
      return Aborted("the files differ from the sort, so a new sort will compare their entries one by one");
    return StepFor(target, v1::IndexBuildStep::END_INGEST);
  }
  return Step();
}

absl::StatusOr<std::vector<IndexSort::ProofPiece>> IndexSort::Unproved(const Ownership& ownership, size_t targets) {
  std::vector<ProofPiece> unproved;
  for (Target& target : std::span(targets_).first(targets)) {
    if (target.now == nullptr) continue;
    if (!target.proof.has_compared())
      TERRANE_RETURN_IF_ERROR(target.proof.EndComparison(ownership, EntryAt(target.now->record.done())));
    for (const size_t number : target.proof.OpenPieces(options_.threads)) unproved.push_back({&target.proof, number});
  }
  return unproved;
}

absl::Status IndexSort::WriteFiles(const Ownership& ownership, const Worked& worked) {
  Merged ready = std::exchange(merged_, {});
  Target& written = targets_[ready.target];
  if (written.now == nullptr) ready.files.clear();
  if (!ready.files.empty()) {
    if (EntryAt(written.now->record.done()) != EntryAt(ready.after))
      return Aborted("an earlier sort has added a file meanwhile");
    TERRANE_RETURN_IF_ERROR(CheckRoom(ready.files.size() * ready.files.front().size()));
  }
  current_ = heap_.empty() ? targets_.size() : heap_.front()->entry().index;
  if (!heap_.empty() && targets_[current_].now != nullptr) {
    merged_.target = current_;
    const bool continues = !ready.files.empty() && ready.target == current_;
    merged_.after = continues ? ready.last : targets_[current_].now->record.done();
  }
  TERRANE_ASSIGN_OR_RETURN(const auto unproved, Unproved(ownership, ready.files.empty() ? current_ : ready.target));
  std::vector<storage::BuiltSegment> built(ready.files.size());
  const size_t first_proof = built.size() + (heap_.empty() ? 0 : 1);
  // The proofs take the threads that are free, until the files are written and the next entries are merged.
  std::atomic<size_t> awaited = first_proof;
  TERRANE_RETURN_IF_ERROR(SideBySide(first_proof + unproved.size(), [&](size_t i) -> absl::Status {
    if (i >= first_proof) {
      const auto [proof, piece] = unproved[i - first_proof];
      do {
        TERRANE_ASSIGN_OR_RETURN(const size_t bytes, proof->Sum(piece, kProvedForOneCopied * options_.slice_bytes));
        TERRANE_RETURN_IF_ERROR(Report(worked, bytes / kProvedForOneCopied));
      } while (awaited > 0 && !proof->HasSummed(piece));
      return absl::OkStatus();
    }
    const absl::Cleanup end = [&] { --awaited; };
    if (i == built.size()) return Merge(ownership, worked, &merged_);
    TERRANE_ASSIGN_OR_RETURN(built[i], WriteFile(written, ready.files[i], worked));
    return absl::OkStatus();
  }));
  if (built.empty()) return absl::OkStatus();
  v1::IndexBuildStep& step = written.last_file.emplace(StepFor(written, v1::IndexBuildStep::INGEST));
  for (const storage::BuiltSegment& segment : built) {
    for (const storage::SegmentFile& file : segment.files) storage::ToProto(file, step.add_files());
  }
  *step.mutable_last() = ready.last;
  return absl::OkStatus();
}

absl::Status IndexSort::Merge(const Ownership& ownership, const Worked& worked, Merged* merged) {
  const size_t most_files = std::clamp<size_t>(options_.threads - 1, 1, kMostFilesOfAStep);
  const bool is_wanted = targets_[current_].now != nullptr;
  IndexProof& proof = targets_[current_].proof;
  const size_t cut_bytes = std::max<size_t>(options_.file_bytes / kCutsInAFile, 1);
  size_t last_at = 0;  // in the last file
  size_t unreported = 0;
  for (size_t bytes = 0; HasEntryOfCurrent() && bytes < most_files * options_.file_bytes; ++passed_) {
    storage::EntrySorter& least = *heap_.front();
    const std::string_view record = least.record();
    if (is_wanted && (!merged->files.empty() || PlaceOfRecord(record) > EntryAt(merged->after))) {
      if (!proof.has_compared()) TERRANE_RETURN_IF_ERROR(proof.EndComparison(ownership, EntryAt(merged->after)));
      if (merged->files.empty() || merged->files.back().size() >= options_.file_bytes)
        merged->files.emplace_back().reserve(
            std::min(options_.file_bytes + options_.file_bytes / 64, 2 * scanned_bytes_));
      std::string& file = merged->files.back();
      const auto size = storage::NativeBytes<uint32_t>(record.size());
      last_at = file.append(size.data(), size.size()).size();
      file.append(record);
      if (file.size() / cut_bytes != (last_at - size.size()) / cut_bytes) proof.AllowCut(PlaceOfRecord(record));
    } else if (is_wanted && !proof.has_compared()) {
      TERRANE_RETURN_IF_ERROR(proof.Compare(ownership, PlaceOfRecord(record)));
    }
    bytes += sizeof(uint32_t) + record.size();
    unreported += record.size() / kPassesOfAnEntry;
    if (unreported >= options_.slice_bytes) TERRANE_RETURN_IF_ERROR(Report(worked, std::exchange(unreported, 0)));
    std::ranges::pop_heap(heap_, HasLaterEntry);
    TERRANE_RETURN_IF_ERROR(least.Next());
    least.Valid() ? void(std::ranges::push_heap(heap_, HasLaterEntry)) : heap_.pop_back();
  }
  proof.Rest();
  if (!merged->files.empty())
    merged->last = SavePlace(PlaceOfRecord(std::string_view(merged->files.back()).substr(last_at)));
  return Report(worked, unreported);
}

absl::StatusOr<storage::BuiltSegment> IndexSort::WriteFile(const Target& target, std::string_view records,
                                                           const Worked& worked) const {
  TERRANE_ASSIGN_OR_RETURN(const auto file, store_.NewSegment(copy_, StrCat("b", target.index.record.build())));
  size_t unreported = 0;
  while (!records.empty()) {
    uint32_t size = 0;
    std::memcpy(&size, records.data(), sizeof size);
    const EntryPlace place = PlaceOfRecord(records.substr(sizeof size, size));
    records.remove_prefix(sizeof size + size);
    TERRANE_RETURN_IF_ERROR(file->AddIndexEntry(target.index.prefix(), place.values, place.shard_key, place.id));
    unreported += size / kPassesOfAnEntry;
    if (unreported >= options_.slice_bytes) TERRANE_RETURN_IF_ERROR(Report(worked, std::exchange(unreported, 0)));
  }
  TERRANE_RETURN_IF_ERROR(Report(worked, unreported));
  return file->Finish();
}

}  // namespace terrane::shard
