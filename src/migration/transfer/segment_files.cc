#include "migration/transfer/segment_files.h"

#include <algorithm>
#include <charconv>
#include <fstream>
#include <optional>
#include <utility>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/limits/batch_limits.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"
#include "migration/transfer/background.h"
#include "net/rpc/status.h"
#include "storage/segment.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using storage::SegmentFile;

namespace {

// A peer with this many running calls is not asked to hold more files. It fetches them when it applies their entry.
constexpr size_t kCallsPerPeer = 2;
// Enough threads for all peers of a group of five, so that silent peers do not block the others.
constexpr int kHolders = 4 * kCallsPerPeer;
constexpr std::chrono::milliseconds kHoldCallTimeout{30000};
constexpr std::chrono::milliseconds kLookAgain{50};
constexpr std::chrono::minutes kGone{10};  // longer than the restart of a machine
constexpr size_t kChunkBytes = 1 << 20;

// The beginning of a file name, such as "c20-m7-a1-": copy, migration and attempt.
struct FileOwner {
  CopyId copy;
  MoveRef move;
};
// Removes letter, number and the '-' after them from the front of `name`.
template <typename Number>
bool TakePart(std::string_view* name, char letter, Number* out) {
  if (name->empty() || name->front() != letter) return false;
  const auto [end, error] = std::from_chars(name->data() + 1, name->data() + name->size(), *out);
  if (error != std::errc() || end == name->data() + name->size() || *end != '-') return false;
  name->remove_prefix(static_cast<size_t>(end + 1 - name->data()));
  return true;
}
std::optional<FileOwner> OwnerOf(std::string_view name) {
  uint32_t copy = 0;
  uint64_t id = 0;
  uint32_t attempt = 0;
  if (!TakePart(&name, 'c', &copy) || !TakePart(&name, 'm', &id) || !TakePart(&name, 'a', &attempt)) {
    return std::nullopt;
  }
  return FileOwner{CopyId(copy), {MigrationId(id), Attempt(attempt)}};
}
// The file of an index begins like "c20-b4711-": copy and build.
std::optional<std::pair<CopyId, Position>> BuildOf(std::string_view name) {
  uint32_t copy = 0;
  uint64_t build = 0;
  if (!TakePart(&name, 'c', &copy) || !TakePart(&name, 'b', &build)) return std::nullopt;
  return std::pair(CopyId(copy), Position(build));
}

// The file of a restore begins like "c20-t5-": copy, and the term in which an entry may name it.
std::optional<std::pair<CopyId, Term>> RestoreOf(std::string_view name) {
  uint32_t copy = 0;
  uint64_t term = 0;
  if (!TakePart(&name, 'c', &copy) || !TakePart(&name, 't', &term)) return std::nullopt;
  return std::pair(CopyId(copy), Term(term));
}

// The name comes from the network and becomes part of a path.
absl::Status CheckName(CopyId copy, std::string_view name) {
  const auto owner = OwnerOf(name);
  const auto build = BuildOf(name);
  const auto restore = RestoreOf(name);
  const bool is_of_copy =
      (owner && owner->copy == copy) || (build && build->first == copy) || (restore && restore->first == copy);
  if (is_of_copy && name.find('/') == std::string_view::npos && name.ends_with(".sst")) {
    return absl::OkStatus();
  }
  return InvalidArgument("'", name, "' does not name a segment file of copy ", copy.value());
}

}  // namespace

std::string LabelOfRestoredSegment(Term term) {
  return StrCat("t", term.value());
}

bool IsGarbage(const Ownership& ownership, std::string_view file_name) {
  const auto owner = OwnerOf(file_name);
  if (!owner) return false;
  if (const OwnedChunk* const own = ownership.FindImport(owner->copy, owner->move.id))
    return own->state != ChunkState::kImporting;
  // The moves of a merge or batch have successive ids. This replica may know only some of them so far.
  const auto is_partner = [&](const OwnedChunk* other) {
    const uint64_t id = other->move.id.value();
    const uint64_t own = owner->move.id.value();
    return other->state == ChunkState::kImporting && std::max(id, own) - std::min(id, own) < kMostMovesOfABatch;
  };
  return !std::ranges::all_of(ownership.OfCopy(owner->copy), is_partner) || ownership.IsDead(owner->move);
}

// Shared by HoldOnMajority and its calls to peers, which may take longer.
struct SegmentFiles::Holding {
  v1::HoldSegmentRequest request;
  std::mutex mutex;
  std::condition_variable changed;
  struct Peer {
    bool asked = false;  // a call is running
    bool holds = false;
    MonotonicTime again{0};
    absl::Status last;
  };
  std::vector<Peer> peers;
};

SegmentFiles::SegmentFiles(Options options)
    : options_(std::move(options)), holders_(std::make_unique<Executor>("hold", kHolders)) {}

SegmentFiles::~SegmentFiles() {
  Stop();
}

void SegmentFiles::Stop() {
  {
    std::lock_guard lock(mutex_);
    stopped_ = true;
    changed_.notify_all();
  }
  if (options_.peers) options_.peers->Stop();
}

bool SegmentFiles::Stopped() const {
  std::lock_guard lock(mutex_);
  return stopped_;
}

bool SegmentFiles::Rest(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, time, [this] { return stopped_; });
}

// ---- on the leader ----

absl::Status SegmentFiles::HoldOnMajority(const MoveRef& move, CopyId copy, std::span<const SegmentFile> files,
                                          const std::function<bool()>& cancelled) {
  if (files.empty() || !options_.peers) return absl::OkStatus();
  std::vector<PeerReplica> voters = options_.peers->Others();
  std::erase_if(voters, [](const PeerReplica& peer) { return !peer.voter; });
  const size_t needed = (voters.size() + 1) / 2;  // in addition to this replica
  if (needed == 0) return absl::OkStatus();

  auto holding = std::make_shared<Holding>();
  *holding->request.mutable_move() = ToProto(move);
  holding->request.set_copy_id(copy.value());
  holding->request.set_from(options_.endpoint());
  for (const SegmentFile& file : files) storage::ToProto(file, holding->request.add_files());
  holding->peers.resize(voters.size());
  const MonotonicTime deadline = Clock::System()->Now() + options_.hold_timeout;
  while (true) {
    const MonotonicTime now = Clock::System()->Now();
    size_t hold = 0;
    size_t full = 0;
    std::string why;
    for (size_t i = 0; i < voters.size(); ++i) {
      std::unique_lock lock(holding->mutex);
      Holding::Peer& peer = holding->peers[i];
      hold += peer.holds ? 1 : 0;
      full += absl::IsResourceExhausted(peer.last) ? 1 : 0;
      if (!peer.holds && !peer.last.ok()) why = StrCat(why, "; ", voters[i].endpoint, ": ", MessageOf(peer.last));
      if (peer.holds || peer.asked || now < peer.again) continue;
      peer.asked = true;
      lock.unlock();
      AskToHold(holding, voters[i], i);
    }
    if (hold >= needed) return absl::OkStatus();
    if (Stopped() || cancelled()) return MakeStatus(absl::StatusCode::kCancelled, "the import is stopping");
    if (move == MoveRef() && full + needed > voters.size())
      return MakeStatus(absl::StatusCode::kResourceExhausted, "too many replicas have a full disk", why);
    if (now >= deadline) {
      return Unavailable("no majority of this shard's replicas holds a segment of copy ", copy.value(), ": ", hold + 1,
                         " of ", voters.size() + 1, why);
    }
    std::unique_lock lock(holding->mutex);
    holding->changed.wait_for(lock, kLookAgain);
  }
}

void SegmentFiles::AskToHold(const std::shared_ptr<Holding>& holding, const PeerReplica& peer, size_t index) {
  auto answered = [this, holding, index](absl::Status status) {
    std::lock_guard lock(holding->mutex);
    Holding::Peer& state = holding->peers[index];
    state.asked = false;
    state.holds = status.ok();
    state.again = Clock::System()->Now() + options_.pause;
    state.last = std::move(status);
    holding->changed.notify_all();
  };
  {
    std::lock_guard lock(mutex_);
    if (asked_to_hold_.count(peer.endpoint) >= kCallsPerPeer) {
      return answered(Unavailable("it is still fetching earlier segments"));
    }
    asked_to_hold_.insert(peer.endpoint);
  }
  const bool posted = holders_->Post([this, holding, peer, answered] {
    absl::Status status = options_.peers->HoldSegment(peer, holding->request, kHoldCallTimeout).status();
    {
      std::lock_guard lock(mutex_);
      asked_to_hold_.erase(asked_to_hold_.find(peer.endpoint));
    }
    answered(std::move(status));
  });
  if (posted) return;
  {
    std::lock_guard lock(mutex_);
    asked_to_hold_.erase(asked_to_hold_.find(peer.endpoint));
  }
  answered(MakeStatus(absl::StatusCode::kCancelled, "this replica is stopping"));
}

// ---- on a replica that lacks a file ----

absl::StatusOr<v1::HoldSegmentResponse> SegmentFiles::Hold(const v1::HoldSegmentRequest& request) {
  const MoveRef move = FromProto(request.move());
  const CopyId copy(request.copy_id());
  if (move != MoveRef() && options_.ownership()->IsDead(move)) {
    return rpc::WithReason(
        FailedPrecondition("attempt ", move.attempt.value(), " of move ", move.id.value(), " has ended"),
        v1::ErrorDetail::STALE_ATTEMPT);
  }
  if (!options_.peers) return FailedPrecondition("this shard has one replica");
  if (FilesAreAtRest()) return Unavailable("this replica is locked by db.fsyncLock()");
  const PeerReplica from{.replica = ReplicaId(0), .endpoint = request.from()};
  v1::HoldSegmentResponse response;
  int64_t fetched = 0;
  for (const v1::SegmentFile& named : request.files()) {
    const SegmentFile file = storage::FromProto(named);
    TERRANE_RETURN_IF_ERROR(CheckName(copy, file.name));
    // Check the space here and not in Obtain. A committed entry must be applied even if the disk is nearly full: the
    // deletes that free space come after it.
    if (!options_.store->HasSegmentFile(file)) {
      TERRANE_RETURN_IF_ERROR(options_.store->CheckSpace(static_cast<uint64_t>(file.bytes)));
    }
    TERRANE_RETURN_IF_ERROR(Obtain(copy, file, std::span(&from, 1), &fetched));
  }
  response.set_fetched_bytes(fetched);
  return response;
}

absl::Status SegmentFiles::Provide(CopyId copy, std::span<const SegmentFile> files) {
  if (!options_.peers) return absl::OkStatus();         // the ingest reports missing files
  MonotonicTime missed_since = Clock::System()->Now();  // since when all peers that answer lack a file
  bool said = false;
  while (true) {
    absl::Status status;
    for (const SegmentFile& file : files) {
      if (options_.store->HasSegmentFile(file)) continue;
      std::vector<PeerReplica> peers = options_.peers->Others();
      if (peers.empty()) return absl::OkStatus();
      if (options_.distance_of)
        SortNearestFirst(&peers, [this](const PeerReplica& peer) { return options_.distance_of(peer.endpoint); });
      int64_t fetched = 0;
      status = Obtain(copy, file, peers, &fetched);
      if (!status.ok()) break;
      LogInfo("shard", "fetched a segment file that an entry names",
              {{"copy", copy}, {"file", file.name}, {"bytes", fetched}});
    }
    if (status.ok()) return status;
    if (Stopped()) return MakeStatus(absl::StatusCode::kCancelled, "this replica is stopping");
    if (!std::exchange(said, true)) {
      LogWarn("shard", "no peer has sent a segment file that an entry needs; applying waits for it",
              {{"copy", copy}, {"status", status}});
    }
    const MonotonicTime now = Clock::System()->Now();
    if (absl::IsNotFound(status)) return status;
    // A peer does not answer. If all others lack the file, that peer may have it, or may be gone for good.
    if (status.code() != absl::StatusCode::kAborted) {
      missed_since = now;
    } else if (now - missed_since >= options_.patience) {
      return NotFound(MessageOf(status));
    }
    if (options_.hand_on) options_.hand_on();
    if (!Rest(options_.pause)) return MakeStatus(absl::StatusCode::kCancelled, "this replica is stopping");
  }
}

absl::Status SegmentFiles::Obtain(CopyId copy, const SegmentFile& file, std::span<const PeerReplica> peers,
                                  int64_t* fetched) {
  {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return stopped_ || !fetching_.contains(file.name); });
    if (stopped_) return MakeStatus(absl::StatusCode::kCancelled, "this replica is stopping");
    fetching_.insert(file.name);
  }
  absl::Status status;
  if (!options_.store->HasSegmentFile(file)) {
    status = FetchFrom(peers, copy, file);
    if (status.ok()) *fetched += file.bytes;
  }
  std::lock_guard lock(mutex_);
  fetching_.erase(file.name);
  changed_.notify_all();
  return status;
}

absl::Status SegmentFiles::FetchFrom(std::span<const PeerReplica> peers, CopyId copy, const SegmentFile& file) {
  std::unique_ptr<storage::SegmentReceiver> receiver;
  size_t without = 0;
  absl::Status last = NotFound("no other replica has segment file ", file.name);
  for (const PeerReplica& peer : peers) {
    if (receiver == nullptr) {
      TERRANE_ASSIGN_OR_RETURN(receiver, options_.store->ReceiveSegmentFile(file));
    }
    // Continues where the last peer stopped. All replicas have the same bytes; otherwise the checksum is wrong.
    absl::Status status = options_.peers->FetchFile(peer, copy, file.name, receiver->received(),
                                                    [&](std::string_view data) { return receiver->Append(data); });
    if (status.ok()) status = receiver->Finish();
    if (status.ok()) return status;
    if (absl::IsNotFound(status)) {
      ++without;
      continue;
    }
    if (absl::IsDataLoss(status)) receiver.reset();
    last = Annotate(status, StrCat("fetching segment file ", file.name, " from ", peer.endpoint));
  }
  if (without == peers.size()) return NotFound("no other replica has segment file ", file.name);
  if (without > 0)
    return Aborted(without, " other replicas do not have segment file ", file.name, "; ", MessageOf(last));
  return last;
}

absl::Status SegmentFiles::Read(CopyId copy, const std::string& name, int64_t offset,
                                const std::function<bool(std::string)>& emit) const {
  TERRANE_RETURN_IF_ERROR(CheckName(copy, name));
  std::ifstream in(options_.store->SegmentPath(name), std::ios::binary);
  if (!in) return NotFound("segment file ", name, " is not here");
  in.seekg(std::max<int64_t>(0, offset));
  while (true) {
    std::string chunk(kChunkBytes, '\0');
    in.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    chunk.resize(static_cast<size_t>(std::max<std::streamsize>(0, in.gcount())));
    const bool last = chunk.size() < kChunkBytes;
    if (!chunk.empty() && !emit(std::move(chunk)))
      return MakeStatus(absl::StatusCode::kCancelled, "the receiver has closed the call");
    if (in.bad()) return DataLoss("segment file ", name, " cannot be read");
    if (last) return absl::OkStatus();
  }
}

// ---- removing files ----

Position SegmentFiles::AppliedByAll(Position cut) {
  Position least(UINT64_MAX);
  for (const PeerReplica& peer : options_.peers->Others()) {
    const absl::StatusOr<Position> applied = options_.peers->Applied(peer);
    const MonotonicTime now = Clock::System()->Now();
    if (applied.ok()) applied_[peer.replica] = {*applied, now};
    const auto known = applied_.find(peer.replica);
    least = std::min(least, known != applied_.end() && now - known->second.second < kGone ? known->second.first : cut);
  }
  return least;
}

void SegmentFiles::Tidy() {
  const std::vector<storage::KeptSegmentFile> kept = options_.store->KeptSegmentFiles();
  if (!kept.empty()) {
    Position greatest;
    for (const storage::KeptSegmentFile& file : kept) greatest = std::max(greatest, file.position);
    Position limit = options_.store->AppliedPosition();
    limit = std::min(limit, greatest);
    for (const storage::KeptSegmentFile& file : kept) {
      if (options_.is_pending && options_.is_pending(file.name))
        limit = std::min(limit, Position(file.position.value() - 1));
    }
    if (options_.peers) {
      const Position first = options_.log_first();
      const Position cut(first.value() == 0 ? 0 : first.value() - 1);
      Position needless = AppliedByAll(cut);
      // Like the log, the files give way when the disk fills.
      const absl::StatusOr<storage::DiskUsage> disk = options_.store->Disk();
      if (disk.ok() && disk->free_bytes < RoomToKeepFree(disk->total_bytes, disk->reserve_bytes))
        needless = std::max(needless, cut);
      limit = std::min(limit, needless);
    }
    if (absl::Status status = options_.store->ForgetSegmentFiles(limit); !status.ok()) {
      LogWarn("shard", "could not remove segment files; trying again later", {{"status", status}});
    }
  }
  // Read the ownership first. The store checks each file later, so it sees the files that an entry adds meanwhile.
  const std::shared_ptr<const Ownership> ownership = options_.ownership();
  const Term term = options_.applied_term ? options_.applied_term() : Term();
  options_.store->RemoveSegmentFiles([&](std::string_view name) {
    if (const auto restore = RestoreOf(name)) return restore->second < term;
    const auto build = BuildOf(name);
    if (!build) return IsGarbage(*ownership, name);
    return options_.build_has_ended && options_.build_has_ended(build->first, build->second);
  });
}

}  // namespace terrane::shard
