#include "shard/server/local_replica.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/directories.h"
#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "common/runtime/logging.h"
#include "common/runtime/machine_cores.h"
#include "net/rpc/machine_condition.h"
#include "raft/replication/small_disk.h"
#include "raft/replication/state_mark.h"
#include "shard/server/replica_changes.h"
#include "storage/hard_links.h"
#include "storage/store_disk.h"
#include "storage/table_files.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kCutOff{2};  // without contact to its leader for this long, a follower serves no targets

// Adapts the store to the volume of `directory`.
void FitToVolume(const std::filesystem::path& directory, storage::StoreOptions* store) {
  store->has_hard_links = storage::HasHardLinks(directory);
  if (!store->has_hard_links) {
    LogWarn("storage",
            "the volume has no hard links, so a whole copy for another replica needs as much room as the data",
            {{"path", directory.string()}});
  }
  const uint64_t total = AskDiskSpace(directory).value_or(DiskSpace()).total_bytes;
  if (const uint64_t least = LeastDiskReserve(total);
      store->disk_reserve_bytes != 0 && store->disk_reserve_bytes < least) {
    LogWarn("storage", "raises disk-reserve, because flushes and compactions need more room on a full disk",
            {{"from", FormatBytes(static_cast<int64_t>(store->disk_reserve_bytes))},
             {"to", FormatBytes(static_cast<int64_t>(least))}});
    store->disk_reserve_bytes = least;
  }
  constexpr uint64_t kUsualBufferBytes = 32 << 20;
  if (const uint64_t buffer = ScaledToDisk(kUsualBufferBytes, total); buffer < kUsualBufferBytes) {
    store->write_buffer_bytes = std::min(store->write_buffer_bytes, buffer);
    store->table_file_bytes = buffer / 2;  // a compaction takes several at once
  }
}

}  // namespace

absl::Status LocalReplica::OpenHost(ShardHost::Options host) {
  TERRANE_RETURN_IF_ERROR(MakeDirectories(options_.directory));
  host.shard = options_.shard;
  host.store.directory = options_.directory / "store";
  host.store.format = static_cast<uint32_t>(options_.storage_format);
  host.store.block_cache_bytes = options_.store_memory.cache_bytes;
  host.store.write_buffer_bytes = options_.store_memory.write_buffer_bytes;
  host.store.cores = CoresForThisProcess();
  host.store.disk_reserve_bytes = static_cast<uint64_t>(options_.disk_reserve_bytes);
  FitToVolume(options_.directory, &host.store);
  has_hard_links_ = host.store.has_hard_links;
  if (options_.disk_faults) host.store.faults = storage::MakeDiskFaultStoreDisk(options_.disk_faults);
  host.store.watch = disk_watch_;
  host.hybrid = hybrid_;
  host.snapshot_lifetime = options_.keep_snapshots;
  host.history.most_bytes = static_cast<size_t>(options_.history_bytes);
  host.feature_level = options_.feature_level;
  host.leader_endpoint = [this] { return LeaderEndpoint(); };
  absl::StatusOr<std::unique_ptr<ShardHost>> opened = ShardHost::Open(std::move(host));
  if (!opened.ok()) return replication::OfTheState(opened.status());
  host_ = *std::move(opened);
  host_->proposer().SetAdmitted(false);
  return absl::OkStatus();
}

absl::Status LocalReplica::OpenLog(replication::Identity identity, replication::GrpcTransport* transport,
                                   std::function<void(v1::ReplicaCondition*)> describe) {
  replication::ReplicatedLog::Options log;
  log.directory = options_.directory / "raft";
  log.identity = std::move(identity);
  log.members = options_.members;
  if (options_.listener != nullptr) log.address = options_.advertise;  // the settings of a node name only itself
  log.join = options_.join;
  log.on_rejoin = options_.on_rejoin;
  log.why_set_aside = options_.damage;
  log.set_aside = {options_.directory / "raft.damaged", options_.directory / "store.damaged"};
  log.keep_for_members_bytes = static_cast<uint64_t>(options_.keep_log_bytes);
  const storage::DiskUsage disk = host_->store().Disk().value_or(storage::DiskUsage());
  if (options_.disk_reserve_bytes != 0) log.disk_reserve_bytes = disk.reserve_bytes;
  log.copies_checkpoints = !has_hard_links_;
  log.unflushed_bytes = [store = &host_->store()] {
    return store->Disk().value_or(storage::DiskUsage()).unflushed_bytes;
  };
  // Each cut of the log flushes the store, and fewer flushes save compactions. But a flush must fit into the buffers, and
  // into the reserve of a full disk.
  log.keep_bytes =
      std::max(log.keep_bytes, std::min(2 * options_.store_memory.write_buffer_bytes, disk.reserve_bytes / 4));
  replication::FitToDisk(&log);
  if (log.members.empty()) {
    log.members.push_back({options_.replica, options_.advertise.empty() ? options_.listen : options_.advertise});
  }
  log.feature_level = options_.feature_level;
  log.timeouts = options_.timeouts;
  log.clock = options_.raft_clock;
  log.check_file = storage::CheckFileOfCheckpoint;
  log.transport = transport;
  log.describe = [this, describe = std::move(describe)](v1::ReplicaCondition* condition) {
    rpc::DescribeMachine(hybrid_, condition);
    condition->set_region(options_.region);
    condition->set_store_wait_ms(disk_watch_->Wait().count());
    describe(condition);
  };
  if (options_.disk_faults) {
    faulty_files_ = replication::MakeDiskFaultFileSystem(replication::FileSystem::System(), options_.disk_faults);
    log.file_system = faulty_files_.get();
  }
  TERRANE_RETURN_IF_ERROR(host_->OpenLog(std::move(log)));
  // In a group with several voters, the peers recognize an outdated directory. The only voter must first ask the
  // metadata service (trap T51).
  const Membership membership = MembersOf(*host_->proposer().log());
  if (!IsOnlyVoter(membership, options_.replica)) host_->proposer().SetAdmitted(true);
  return absl::OkStatus();
}

void LocalReplica::Stop() {
  if (host_) host_->Stop();
}

std::unique_ptr<PeerReplicas> LocalReplica::ConnectPeers() const {
  return MakeGrpcPeerReplicas(peer_pool_, [this] { return Others(); });
}

std::vector<PeerReplica> LocalReplica::Others() const {
  std::vector<PeerReplica> others;
  const replication::ReplicatedLog* log = host_->proposer().log();
  if (log == nullptr) {
    for (const replication::Member& member : options_.members) others.push_back({member.replica, member.address});
  } else {
    for (const replication::MemberStatus& member : log->Members()) {
      others.push_back({member.replica, member.address, member.voter});
    }
  }
  std::erase_if(others, [this](const PeerReplica& peer) { return peer.replica == options_.replica; });
  return others;
}

std::string LocalReplica::LeaderEndpoint() const {
  const replication::ReplicatedLog* log = this->log();
  if (log == nullptr) return "";
  for (const replication::MemberStatus& member : log->Members()) {
    if (member.leads && member.replica != options_.replica) return member.address;
  }
  return "";
}

absl::Status LocalReplica::Follows() const {
  const replication::ReplicatedLog* log = host_->proposer().log();
  if (log == nullptr) return Unavailable("this replica has just started");
  // This passes by itself too: another replica may lead soon, or the target learns that this one leads.
  if (log->Leader().is_leader) return Unavailable("this replica leads");
  const std::optional<MonotonicTime> heard = log->LeaderContact();
  if (heard && Clock::System()->Now() - *heard < kCutOff) return absl::OkStatus();
  return Unavailable("this replica has not heard from its leader recently");
}

Position LocalReplica::Committed() const {
  const replication::ReplicatedLog* log = host_->proposer().log();
  return log == nullptr ? Position(0) : log->Committed();
}

bool LocalReplica::StartAgainFromPeers(const absl::Status& why) const {
  if (std::ranges::none_of(Others(), &PeerReplica::voter)) return false;
  options_.on_rejoin(why);
  return true;
}

}  // namespace terrane::shard
