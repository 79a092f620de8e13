// Brings the history back after a restart: from the replica's own disk, or else from a peer.
#include <algorithm>

#include "common/base/hybrid_clock.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "shard/history/history.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

v1::SnapshotUse History::Use() const {
  v1::SnapshotUse use;
  use.set_until(used_until_);
  use.set_length_ms(static_cast<uint32_t>(long_length_.count()));
  return use;
}

void History::TakeOverUse(const v1::SnapshotUse& use) {
  if (!IsInUse()) {
    long_length_ = std::chrono::milliseconds(use.length_ms());
    is_unsaved_ = true;
  }
  used_until_ = std::max(used_until_, use.until());
}

void History::Begin(Position applied, uint64_t time) {
  const bool is_first = !std::exchange(has_begun_, true);
  // The store's own entries are not applied again, so the table must have all of them.
  const Position kept = is_first ? Resume() : Position(0);
  if (kept < applied) Miss(time);
  NoteRecorded(applied);
  if (is_first) return store_.BeforeDurable([this] { SaveIfInUse(); });
  MutexLock lock(mutex_);
  is_unsaved_ = true;
}

Position History::Resume() {
  absl::StatusOr<std::unique_ptr<storage::Scratch>> scratch = store_.OpenKeptScratch();
  if (scratch.ok() && *scratch == nullptr) return Position(0);
  const absl::Status opened = scratch.status();
  const auto disk = opened.ok() ? std::make_shared<DiskHistory>(*std::move(scratch)) : nullptr;
  const absl::StatusOr<v1::SavedHistory> saved = disk != nullptr ? disk->Resume() : opened;
  if (!saved.ok()) {
    LogWarn("shard", "cannot read the old versions on disk, and removes them", {{"status", saved.status()}});
    if (disk != nullptr) disk->Release();
    return Position(0);
  }
  Miss(saved->gap_until());
  const MutexLock changing(disk_mutex_);
  const MutexLock lock(mutex_);
  disk_ = disk;
  TakeOverUse(saved->use());
  TakeOverHorizons(*saved, UINT64_MAX);
  saved_dropped_until_ = dropped_until_ = saved->dropped_until();
  of_all_.on_disk_until = inherited_until_ = saved->latest();
  return Position(saved->position());
}

void History::TakeOverHorizons(const v1::SavedHistory& saved, uint64_t until) {
  uint64_t newest = std::max({saved.latest(), saved.horizon(), saved.dropped_until()});
  of_all_.lost_until = std::max(of_all_.lost_until, std::min(saved.horizon(), until));
  for (const auto& [collection, horizon] : saved.horizons()) {
    uint64_t& lost_until = forgotten_[collection].lost_until;
    lost_until = std::max(lost_until, std::min(horizon, until));
    newest = std::max(newest, horizon);
  }
  arrivals_.Load(saved, until);
  for (const v1::SavedHistory::Arrival& arrival : saved.arrivals()) newest = std::max(newest, arrival.time());
  newest_time_ = std::max(newest_time_.load(), std::min(newest, until));
}

void History::SaveIfInUse() {
  MutexLock lock(mutex_);
  const bool is_due = IsInUse() && (is_unsaved_ || saved_position_ != recorded_position_.load());
  lock.unlock();
  // After an error, the table is gone, or has an earlier position than the store.
  if (is_due) Save().IgnoreError();
}

absl::StatusOr<v1::SavedHistory> History::Save() {
  v1::SavedHistory saved;
  saved.set_position(recorded_position_.load());
  TERRANE_RETURN_IF_ERROR(Spill(0));
  const MutexLock changing(disk_mutex_);
  TERRANE_RETURN_IF_ERROR(AddToDisk({}));
  MutexLock lock(mutex_);
  // Another thread may have saved a later state meanwhile. The disk still has all of that.
  if (saved_dropped_until_ && saved.position() < saved_position_ && saved_position_ <= recorded_position_.load())
    saved.set_position(saved_position_);
  saved.set_gap_until(missed_until_);
  saved.set_horizon(of_all_.lost_until);
  for (const auto& [collection, forgotten] : forgotten_) {
    if (forgotten.lost_until != 0) (*saved.mutable_horizons())[collection] = forgotten.lost_until;
  }
  saved.set_dropped_until(dropped_until_);
  saved.set_latest(disk_->latest());
  *saved.mutable_use() = Use();
  arrivals_.Save(&saved);
  is_unsaved_ = false;
  if (!saved_dropped_until_) saved_dropped_until_ = dropped_until_;
  lock.unlock();
  if (const absl::Status kept = Disk()->Keep(saved); !kept.ok()) return GiveUpDisk(kept);
  lock.lock();
  saved_dropped_until_ = saved.dropped_until();
  saved_position_ = saved.position();
  return saved;
}

bool History::WantedOfPeers() const {
  constexpr std::chrono::seconds kBetweenAttempts{10};
  const MutexLock lock(mutex_);
  return is_gap_new_ ||
         (IsInUse() && FirstNeeded() < missed_until_ && now_ >= peers_asked_ + HybridSpan(kBetweenAttempts));
}

void History::FillGap(std::span<const AskPeer> peers) {
  MutexLock lock(mutex_);
  const uint64_t missed_until = missed_until_;
  lock.unlock();
  for (const AskPeer& peer : peers) FillGapFrom(peer).IgnoreError();
  lock.lock();
  is_gap_new_ = is_gap_new_ && missed_until_ > missed_until;
  peers_asked_ = now_;
}

absl::Status History::FillGapFrom(const AskPeer& peer) {
  v1::ReadHistoryRequest request;
  request.set_for_peer(true);
  request.set_fence(recorded_position_.load());
  MutexLock lock(mutex_);
  if (missed_until_ == 0 || (IsInUse() && missed_until_ <= FirstNeeded())) return absl::OkStatus();
  request.set_arrival(missed_until_);
  request.set_most_bytes(PageBytes());
  lock.unlock();
  v1::SavedHistory saved;
  uint64_t horizon = 0;
  do {
    TERRANE_ASSIGN_OR_RETURN(v1::ChunkHistory page, peer(request));
    TERRANE_RETURN_IF_ERROR(AddPage(CollectionId(), &page).status());
    horizon = std::max(horizon, page.has_use() ? page.horizon() : UINT64_MAX);
    if (horizon >= request.arrival()) return absl::OkStatus();
    if (request.resume().empty()) saved = std::move(*page.mutable_saved());
    request.set_resume(page.resume());
  } while (!request.resume().empty());
  lock.lock();
  if (missed_until_ != request.arrival()) return absl::OkStatus();
  TakeOverHorizons(saved, missed_until_);
  of_all_.on_disk_until = std::max(of_all_.on_disk_until, missed_until_);
  missed_until_ = horizon;
  is_unsaved_ = true;
  lock.unlock();
  LogInfo("shard", "has fetched old versions from a peer");
  return absl::OkStatus();
}

absl::StatusOr<v1::ChunkHistory> History::ExportToPeer(const v1::ReadHistoryRequest& request) {
  v1::ChunkHistory page;
  MutexLock lock(mutex_);
  if (!IsInUse()) return page;
  *page.mutable_use() = Use();
  page.set_horizon(std::max(missed_until_, dropped_until_));
  lock.unlock();
  if (page.horizon() >= request.arrival()) return page;
  if (recorded_position_.load() < request.fence()) return Unavailable("this replica is behind the one that asks");
  // So the later pages fit the description also if this process ends in between.
  if (request.resume().empty()) {
    TERRANE_ASSIGN_OR_RETURN(*page.mutable_saved(), Save());
  }
  lock.lock();
  const std::shared_ptr<DiskHistory> disk = disk_;
  lock.unlock();
  if (disk != nullptr) TERRANE_RETURN_IF_ERROR(disk->ExportToPeer(request, &page));
  lock.lock();
  page.set_horizon(std::max({page.horizon(), missed_until_, dropped_until_}));
  return page;
}

}  // namespace terrane::shard
