#include "shard/state/write_holds.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/limits/request_settings.h"
#include "common/runtime/files_at_rest.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::milliseconds kBetweenLooksAtVoters(100);
// By then, a follower has stored an entry, measured its disk and told its leader.
constexpr std::chrono::milliseconds kUntilDisksShow(500);
// A member that is silent for longer helps no majority, and its lock holds no writes.
constexpr std::chrono::seconds kMemberIsGone(2);
// A document goes into the log, the table of documents and the oplog.
constexpr int64_t kTimesStored = 3;
constexpr int64_t kMostTimesStored = 64;
// Further from a full disk, the growth of the store is not measured.
constexpr int64_t kNearInReserves = 4;
// Deletes take space until a compaction. At this pace they need many of its rounds for the rest of the reserve.
constexpr int64_t kSecondsForTheReserve = 100;
// Below the default deadline of the write that waits.
constexpr std::chrono::seconds kLongestPauseForRoom(8);
constexpr int64_t kUnknownRoom = INT64_MAX / 2;

bool HasDocumentChange(const terrane::v1::WriteEntry& write) {
  return std::ranges::any_of(write.changes(), [](const terrane::v1::Change& change) {
    return change.deleted() || !change.document().empty() || !change.patch().empty();
  });
}

bool HasDocumentChanges(const terrane::v1::ShardEntry& entry) {
  if (entry.has_write()) return HasDocumentChange(entry.write());
  return std::ranges::any_of(entry.has_prepare() ? entry.prepare().parts() : entry.transaction().parts(),
                             HasDocumentChange);
}

// The free bytes of a disk above each of its limits.
struct RoomAbove {
  int64_t reserve = kUnknownRoom;
  int64_t half_reserve = kUnknownRoom;
  int64_t floor = kUnknownRoom;
  int64_t free = 0;
  std::string address;  // of the replica
};

RoomAbove RoomOfDisk(int64_t total, int64_t free, int64_t reserve, std::string address) {
  if (total == 0) return {};
  const auto floor = static_cast<int64_t>(DiskFloors(static_cast<uint64_t>(total)).deletes);
  return {free - reserve, free - std::max(reserve / 2, floor), free - floor, free, std::move(address)};
}

// The fullest disk among the best `majority` of the voters. Without a majority, no disk is what a write waits for.
RoomAbove LastOfMajority(std::vector<RoomAbove> voters, size_t majority, int64_t RoomAbove::*limit) {
  if (voters.size() < majority) return {};
  std::ranges::sort(voters, std::greater(), limit);
  return voters[majority - 1];
}

}  // namespace

absl::Status WriteHolds::Admit(const replication::ReplicatedLog& log, const terrane::v1::ShardEntry& entry,
                               uint64_t bytes, std::function<void(replication::ProposeResult)>* done) {
  if (entry.has_fsync_locks()) {
    ++proposed_locks_;
    *done = [this, done = std::move(*done)](replication::ProposeResult result) {
      --proposed_locks_;
      done(std::move(result));
    };
  }
  if (!HasDocumentChanges(entry)) return absl::OkStatus();
  const MonotonicTime now = Clock::System()->Now();
  const MutexLock lock(mutex_);
  LookIfDue(log, now);
  if (IsLockedLocked()) return Unavailable(primary_is_locked_ ? kMemberIsLocked : kWritesAreLocked);
  return TakeRoom(static_cast<int64_t>(bytes), now);
}

absl::Status WriteHolds::TakeRoom(int64_t bytes, MonotonicTime now) {
  const int64_t needed = std::max(times_stored_, kTimesStored) * bytes;
  if (fast_room_ < needed) {
    // The estimate of a large entry may exceed all the room that there is.
    const int64_t tenth_of_reserve = slow_bytes_per_second_ * kSecondsForTheReserve / 10;
    if (slow_room_ < std::clamp(tenth_of_reserve, bytes, needed) || now < next_slow_write_)
      return Unavailable("the disks are nearly full, so writes wait for compactions");
    next_slow_write_ = now + std::min<MonotonicTime>(std::chrono::milliseconds(1000 * needed / slow_bytes_per_second_),
                                                     kLongestPauseForRoom);
  }
  recent_entry_bytes_ += bytes;
  fast_room_ -= needed;
  slow_room_ -= needed;
  taken_.back().second += needed;
  return absl::OkStatus();
}

absl::Status WriteHolds::CheckVoters(const replication::ReplicatedLog& log) {
  const MutexLock lock(mutex_);
  LookIfDue(log, Clock::System()->Now());
  return voters_;
}

bool WriteHolds::IsLocked(const replication::ReplicatedLog& log) {
  const MutexLock lock(mutex_);
  LookIfDue(log, Clock::System()->Now());
  return IsLockedLocked();
}

void WriteHolds::MeasureGrowth() {
  constexpr int64_t kLooksRemembered = 8;
  const storage::StoreStatistics store = store_.Statistics();
  const auto bytes = static_cast<int64_t>(store.bytes_on_disk + store.memtable_bytes);
  if (!store_bytes_) recent_entry_bytes_ = recent_growth_ = 0;
  recent_growth_ += std::max<int64_t>(bytes - store_bytes_.value_or(bytes), 0);
  store_bytes_ = bytes;
  // The log has each entry too.
  if (recent_entry_bytes_ > 0) times_stored_ = std::min(1 + recent_growth_ / recent_entry_bytes_, kMostTimesStored);
  recent_entry_bytes_ -= recent_entry_bytes_ / kLooksRemembered;
  recent_growth_ -= recent_growth_ / kLooksRemembered;
}

void WriteHolds::LookIfDue(const replication::ReplicatedLog& log, MonotonicTime now) {
  if (now < next_look_) return;
  next_look_ = now + kBetweenLooksAtVoters;
  const storage::DiskUsage disk = store_.Disk().value_or(storage::DiskUsage());
  const auto reserve = static_cast<int64_t>(disk.reserve_bytes);
  RoomAbove own =
      RoomOfDisk(static_cast<int64_t>(disk.total_bytes), static_cast<int64_t>(disk.free_bytes), reserve, "");
  primary_is_locked_ = LockOfThisMember() == MemberLock::kOfPrimary;
  size_t all_voters = 0;
  std::vector<RoomAbove> voters;
  for (const replication::MemberStatus& member : log.Members()) {
    all_voters += member.voter ? 1 : 0;
    if (member.leads) {
      own.address = member.address;
      if (member.voter) voters.push_back(own);
    } else if (member.silent < kMemberIsGone) {
      const terrane::v1::ReplicaCondition said = member.condition.value_or(terrane::v1::ReplicaCondition());
      primary_is_locked_ = primary_is_locked_ || said.holds_writes();
      if (!member.voter) continue;
      voters.push_back(
          RoomOfDisk(said.disk_total_bytes(), said.disk_free_bytes(), said.disk_reserve_bytes(), member.address));
    }
  }
  const size_t majority = all_voters / 2 + 1;
  voters_ = absl::OkStatus();
  if (const RoomAbove full = LastOfMajority(voters, majority, &RoomAbove::reserve);
      full.reserve < 0 && all_voters > 1) {
    voters_ = MakeStatus(absl::StatusCode::kResourceExhausted, "the disk of the replica at ", full.address, " has ",
                         FormatBytes(full.free), " free, and ", FormatBytes(full.free - full.reserve),
                         " are kept in reserve. A write needs room at ", majority,
                         " replicas; deletes and moves to other shards still work");
  }
  while (!taken_.empty() && taken_.front().first + kBetweenLooksAtVoters + kUntilDisksShow < now) taken_.pop_front();
  int64_t unseen = 0;
  for (const auto& [since, bytes] : taken_) unseen += bytes;
  taken_.emplace_back(now, 0);
  const auto room_above = [&](int64_t RoomAbove::*limit) {
    return std::min(own.*limit, LastOfMajority(voters, majority, limit).*limit) - unseen;
  };
  fast_room_ = room_above(&RoomAbove::half_reserve);
  slow_room_ = room_above(&RoomAbove::floor);
  if (fast_room_ / kNearInReserves < reserve) {
    MeasureGrowth();
  } else {
    store_bytes_.reset();
  }
  slow_bytes_per_second_ = std::max<int64_t>(reserve / kSecondsForTheReserve, 1);
}

}  // namespace terrane::shard
