// Passes the history of a chunk from its former owner to the new one, which keeps it on disk.
#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "shard/history/history.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// The first search indexes so many old versions without a delay that matters.
constexpr uint64_t kBytesOfASmallImport = uint64_t{1} << 20;
constexpr size_t kBytesBesideAVersion = 32;  // in a page

}  // namespace

std::vector<Arrivals::Import> History::Imports() const {
  const MutexLock lock(mutex_);
  return arrivals_.Imports();
}

std::vector<Arrivals::Want> History::Wanted() const {
  const MutexLock lock(mutex_);
  return arrivals_.Wanted(PageBytes());
}

bool History::ExportFromMemory(const v1::ReadHistoryRequest& request, v1::ChunkHistory* page) {
  if (!request.resume().empty() || request.time() < request.all_after()) return false;
  const KeyRange range = FromProto(request.range());
  std::vector<SharedVersion> versions;
  size_t bytes = 0;
  const auto take = [&](const SharedVersion& version) {
    if (!range.Contains(version->shard_key)) return true;
    versions.push_back(version);
    bytes += kBytesBesideAVersion + version->bytes();
    return bytes <= request.most_bytes();
  };
  MutexLock lock(mutex_);
  Number next = FirstEntryAfter(request.time());
  if (!VisitInMemory(CollectionId(request.collection_id()), request.time(), &next, take)) return false;
  lock.unlock();
  for (const SharedVersion& version : versions) AddToPage(*version, page);
  return true;
}

absl::StatusOr<v1::ChunkHistory> History::Export(const v1::ReadHistoryRequest& asked, uint64_t complete_until) {
  v1::ReadHistoryRequest request = asked;
  v1::ChunkHistory page;
  MutexLock lock(mutex_);
  if (IsInUse()) *page.mutable_use() = Use();
  if (request.ahead()) {
    if (!IsInUse()) return page;
    request.set_time(std::max(request.time(), FirstNeeded()));
  } else if (request.time() < FirstNeeded() && !IsInUse()) {
    // Otherwise the disk would lose what it is about to get.
    long_length_ = std::max<std::chrono::milliseconds>(long_length_, kUsualSnapshotLifetime);
    asked_until_ = now_ + HybridSpan(long_length_);
  }
  const KeyRange range = FromProto(request.range());
  const Arrivals::Question question{CollectionId(request.collection_id()), range, request.time(),
                                    request.arrival() != 0 ? request.arrival() : UINT64_MAX, request.ahead()};
  // The page must be made after the inherited changes are complete, and the horizon may move meanwhile.
  TERRANE_ASSIGN_OR_RETURN(const uint64_t horizon, HorizonOf(question));
  lock.unlock();
  if (!ExportFromMemory(request, &page)) {
    TERRANE_RETURN_IF_ERROR(Spill(0, request.time()));
    lock.lock();
    const std::shared_ptr<DiskHistory> disk = disk_;
    lock.unlock();
    if (disk != nullptr) TERRANE_RETURN_IF_ERROR(disk->Export(request, &page));
  }
  lock.lock();
  TERRANE_ASSIGN_OR_RETURN(const uint64_t later_horizon, HorizonOf(question));
  page.set_horizon(std::max({horizon, later_horizon, request.ahead() ? request.time() : 0}));
  page.set_complete_until(complete_until);
  return page;
}

absl::StatusOr<uint64_t> History::AddPage(CollectionId collection, v1::ChunkHistory* page) {
  std::vector<SharedVersion> versions;
  uint64_t bytes = 0;
  uint64_t latest = 0;
  for (v1::ChunkHistory::OldVersion& old : *page->mutable_changes()) {
    versions.push_back(std::make_shared<const OldVersion>(
        OldVersion{old.collection_id() != 0 ? CollectionId(old.collection_id()) : collection, old.place().shard_key(),
                   old.place().id(), old.time(), std::move(*old.mutable_document())}));
    bytes += kBytesBesideAVersion + versions.back()->bytes();
    latest = std::max(latest, old.time());
  }
  const MutexLock changing(disk_mutex_);
  MutexLock lock(mutex_);
  if (page->has_use()) TakeOverUse(page->use());
  inherited_until_ = std::max(inherited_until_, latest);
  lock.unlock();
  // An older shard sends the newest first, and may have several at one time. So the earliest of those is stored last.
  if (!versions.empty()) TERRANE_RETURN_IF_ERROR(AddToDisk(versions));
  return bytes;
}

void History::Inherit(const Arrivals::Want& want, absl::StatusOr<v1::ChunkHistory> page) {
  const absl::StatusOr<uint64_t> bytes =
      page.ok() ? AddPage(CollectionId(want.request.collection_id()), &*page) : page.status();
  if (!bytes.ok()) page = bytes.status();
  const MutexLock lock(mutex_);
  arrivals_.NoteAnswer(want, page, bytes.value_or(0));
  if (page.ok() && want.request.ahead() && want.request.arrival() != 0 && page->resume().empty()) is_unsaved_ = true;
  // CHUNK_MOVING leaves a request of a snapshot as it is, and the snapshot will ask again.
  if ((page.ok() || want.request.ahead()) && !arrivals_.Wanted(0).empty()) options_.on_wanted();
}

std::shared_ptr<DiskHistory> History::DiskOfLargeImport(CollectionId collection, const KeyRange& range) const {
  const MutexLock lock(mutex_);
  const CopyRounds* const rounds = arrivals_.RoundsOfImport(collection, range);
  return rounds != nullptr && rounds->bytes() > kBytesOfASmallImport ? disk_ : nullptr;
}

bool History::IndexAhead(const KeyRange& range, const IndexesOfCopy& indexes) {
  const std::shared_ptr<DiskHistory> disk = DiskOfLargeImport(indexes.collection, range);
  if (disk == nullptr) return true;
  const absl::StatusOr<bool> is_listed = disk->ListAhead(indexes);
  if (is_listed.ok()) return *is_listed;
  const MutexLock changing(disk_mutex_);
  if (Disk() == disk.get()) GiveUpDisk(is_listed.status()).IgnoreError();
  return true;
}

std::optional<uint64_t> History::ProgressOfImport(CollectionId collection, const KeyRange& range) const {
  const MutexLock lock(mutex_);
  const CopyRounds* const rounds = arrivals_.RoundsOfImport(collection, range);
  return rounds != nullptr && IsInUse() && rounds->AreBehind() ? std::optional(rounds->bytes()) : std::nullopt;
}

bool History::IsBehindImport(CollectionId collection, const KeyRange& range, const IndexesOfCopy* indexes) {
  MutexLock lock(mutex_);
  const CopyRounds* const rounds = arrivals_.RoundsOfImport(collection, range);
  if (rounds == nullptr || !IsInUse()) return false;
  if (rounds->AreBehind()) return true;
  lock.unlock();
  const std::shared_ptr<DiskHistory> disk = DiskOfLargeImport(collection, range);
  return disk != nullptr && indexes != nullptr && !disk->HasListed(*indexes);
}

}  // namespace terrane::shard
