// Passes the history of a chunk from its former owner to the new one. Both keep it on disk.
#include <algorithm>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "shard/history/history.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

std::vector<Arrivals::Want> History::Wanted() const {
  const MutexLock lock(mutex_);
  return arrivals_.Wanted(std::clamp<size_t>(options_.most_bytes, 8, kUsualBytes) / 8);
}

absl::StatusOr<v1::ChunkHistory> History::Export(const v1::ReadHistoryRequest& request) {
  const KeyRange range = FromProto(request.range());
  const Arrivals::Question question{CollectionId(request.collection_id()), range, request.time(), request.arrival()};
  MutexLock lock(mutex_);
  const bool is_unheard_of = request.time() < FirstNeeded();
  const uint64_t now = now_;
  const auto length = std::max<std::chrono::milliseconds>(long_length_, kUsualSnapshotLifetime);
  lock.unlock();
  if (is_unheard_of) TurnOn(now, length);  // otherwise the disk would lose what it is about to get
  TERRANE_RETURN_IF_ERROR(Spill(0, request.time()));
  lock.lock();
  TERRANE_ASSIGN_OR_RETURN(const uint64_t horizon, HorizonOf(question));
  const std::shared_ptr<DiskHistory> disk = disk_;
  lock.unlock();
  v1::ChunkHistory page;
  if (disk != nullptr) TERRANE_RETURN_IF_ERROR(disk->Export(request, &page));
  lock.lock();
  page.set_horizon(std::max(horizon, dropped_until_));
  return page;
}

void History::Inherit(const Arrivals::Want& want, absl::StatusOr<v1::ChunkHistory> page) {
  std::vector<SharedVersion> versions;
  uint64_t latest = 0;
  for (int i = 0; page.ok() && i < page->changes_size(); ++i) {
    v1::ChunkHistory::OldVersion& old = *page->mutable_changes(i);
    latest = std::max(latest, old.time());
    versions.push_back(std::make_shared<const OldVersion>(OldVersion{CollectionId(want.request.collection_id()),
                                                                     old.place().shard_key(), old.place().id(),
                                                                     old.time(), std::move(*old.mutable_document())}));
  }
  // An older shard sends the newest first, and may have several at one time. So the earliest of those is stored last.
  if (!versions.empty()) {
    const MutexLock changing(disk_mutex_);
    if (const absl::Status added = AddToDisk(versions); !added.ok()) page = added;
  }
  const MutexLock lock(mutex_);
  only_disk_until_ = std::max(only_disk_until_, page.ok() ? latest : 0);
  arrivals_.NoteAnswer(want, page);
  if (page.ok() && !arrivals_.Wanted(0).empty()) options_.on_wanted();
}

}  // namespace terrane::shard
