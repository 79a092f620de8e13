#include "shard/jobs/duplicate_searches.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "document/builder.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "shard/jobs/equal_values.h"
#include "shard/read/copy_schema.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// A fenced chunk may have an owner already that has taken writes before it knew of `prepare_unique`.
bool IsSearched(const OwnedChunk* chunk) {
  return chunk != nullptr && chunk->state == ChunkState::kOwned;
}

// Collects the `_id`s of documents with equal values, as their documents have them.
class DuplicateGroups {
 public:
  DuplicateGroups(const storage::ReadView& view, CopyId copy) : view_(view), copy_(copy) {}

  // Returns whether it takes more.
  bool Add(const EntryPlace& before, const EntryPlace& entry) {
    constexpr size_t kMostBytesOfIds = size_t{256} << 10;
    if (groups_.empty() || entry.values != values_) {
      values_ = entry.values;
      groups_.emplace_back();
      status_.Update(AddId(before));
    }
    status_.Update(AddId(entry));
    return status_.ok() && bytes_ < kMostBytesOfIds;
  }

  absl::Status Finish(v1::IndexesStatus* result) const {
    for (const document::ArrayBuilder& group : groups_) result->add_duplicates(group.Finish());
    return status_;
  }

 private:
  absl::Status AddId(const EntryPlace& entry) {
    constexpr size_t kBytesAroundAnId = 8, kLongestId = size_t{256} << 10;
    TERRANE_ASSIGN_OR_RETURN(const auto stored, view_.GetDocument(copy_, entry.shard_key, entry.id));
    if (!stored) return DataLoss("an index has an entry without a document; see terrane verify");
    const document::ValueView id = document::FindDirect(*stored, "_id").value_or(document::ValueView());
    groups_.back().Add(id.bytes().size() <= kLongestId ? id : document::ValueView());
    bytes_ += id.bytes().size() + kBytesAroundAnId;
    return absl::OkStatus();
  }

  const storage::ReadView& view_;
  const CopyId copy_;
  std::vector<document::ArrayBuilder> groups_;
  std::string values_;  // of the last group
  size_t bytes_ = 0;
  absl::Status status_;
};

}  // namespace

void DuplicateSearches::ForgetUnwanted() {
  constexpr std::chrono::seconds kLongestSilence(60);
  const MonotonicTime now = core_.clock->Now();
  std::erase_if(searches_, [&](const auto& one) { return now - one.second.asked > kLongestSilence; });
}

bool DuplicateSearches::Ask(const v1::SetIndexesStep& step, v1::IndexesStatus* status) {
  const CopyId copy(step.entry().copy_id());
  const std::shared_ptr<const Ownership> ownership = core_.applier->View();
  const MutexLock lock(mutex_);
  Search& search = searches_[{copy, step.search().index(), step.entry().schema_revision(), step.search().id()}];
  search.asked = core_.clock->Now();
  if (search.result) {
    std::vector<KeyRange> searched;
    for (const v1::KeyRange& range : search.result->searched()) searched.push_back(FromProto(range));
    const auto is_covered = [&](const OwnedChunk* chunk) {
      const auto after = std::ranges::upper_bound(searched, chunk->range.min, {}, &KeyRange::min);
      return !IsSearched(chunk) || (after != searched.begin() && std::prev(after)->Contains(chunk->range));
    };
    if (!std::ranges::all_of(ownership->OfCopy(copy), is_covered)) search.result.reset();
  }
  if (search.result) status->MergeFrom(*search.result);
  search.is_due = !search.result;
  return !search.is_due;
}

bool DuplicateSearches::RunOne(const Worked& worked) {
  MutexLock lock(mutex_);
  ForgetUnwanted();
  const auto due = std::ranges::find_if(searches_, [](const auto& one) { return one.second.is_due; });
  if (due == searches_.end()) return false;
  const Name name = due->first;
  lock.unlock();
  absl::StatusOr<v1::IndexesStatus> result = Run(name, worked);
  if (absl::IsDataLoss(result.status()))
    LogWarn("shard", "could not search for duplicates", {{"copy", name.copy}, {"status", result.status()}});
  lock.lock();
  if (const auto search = searches_.find(name); search != searches_.end()) {
    search->second.is_due = false;  // after an error, the next question makes it due again
    if (result.ok()) search->second.result = *std::move(result);
  }
  return true;
}

absl::StatusOr<v1::IndexesStatus> DuplicateSearches::Run(const Name& name, const Worked& worked) {
  // A transaction that was prepared before the index refused duplicates adds its documents unchecked.
  TERRANE_RETURN_IF_ERROR(core_.transactions->BlockUntilUnlocked(core_.transactions->PreparedByNow(name.copy)));
  // Index and chunks must be those of the view, or removed entries would look like a range without duplicates.
  TERRANE_ASSIGN_OR_RETURN(const auto view, core_.store->View(name.copy));
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view, name.copy));
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core_, *view, name.copy));
  const CopyIndex* const index = indexes == nullptr ? nullptr : indexes->Find(name.index);
  if (index == nullptr || indexes->schema_revision != name.schema_revision || !index->ChecksUnique())
    return Unavailable("the index does not refuse duplicates here");
  DuplicateGroups groups(*view, name.copy);
  const EqualValuesSearch search{
      .counts = [&](std::string_view shard_key) { return IsSearched(ownership.At(name.copy, shard_key)); },
      .worked =
          [&](size_t bytes) {
            const IdleWork takes_locks(false);
            if (!worked(name.copy, bytes)) return false;
            const MutexLock lock(mutex_);
            ForgetUnwanted();
            return searches_.contains(name);
          },
      .found = std::bind_front(&DuplicateGroups::Add, &groups)};
  const IdleWork work;
  TERRANE_RETURN_IF_ERROR(FindEqualValues(*view, name.copy, *index, search));
  v1::IndexesStatus result;
  TERRANE_RETURN_IF_ERROR(groups.Finish(&result));
  for (const OwnedChunk* chunk : ownership.OfCopy(name.copy)) {
    if (IsSearched(chunk)) *result.add_searched() = ToProto(chunk->range);
  }
  return result;
}

}  // namespace terrane::shard
