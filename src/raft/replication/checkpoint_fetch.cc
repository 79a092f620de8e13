#include "raft/replication/checkpoint_fetch.h"

#include <algorithm>
#include <utility>

#include "common/base/disk.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"

namespace terrane::replication {
namespace {

// A silent sender is waited for about as long as another one would need to send the same, at this rate.
constexpr uint64_t kUsualBytesPerSecond = 32 << 20;
constexpr std::chrono::minutes kLongestPatience{20};

// Whether the sender has said that this checkpoint cannot be continued.
bool IsRefusal(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsNotFound(status) || absl::IsInvalidArgument(status);
}

}  // namespace

CheckpointFetch::CheckpointFetch(Options options)
    : options_(std::move(options)),
      sink_(options_.file_system, options_.directory, [this](uint64_t bytes) { return CheckSpace(bytes); }),
      heard_(options_.clock->Now()) {
  sink_.Resume();
}

absl::StatusOr<Checkpoint> CheckpointFetch::Run(Position at_least, const std::vector<ReplicaId>& peers,
                                                const std::atomic<bool>* cancelled) {
  if (sink_.position() < at_least) TERRANE_RETURN_IF_ERROR(Discard());
  absl::Status status = Unavailable("there is no peer from which to fetch a checkpoint");
  // Whether to ask no further peer in this call. The next call may resume with the same one.
  const auto settled = [&](ReplicaId peer) {
    status = Annotate(FetchFrom(peer, at_least, cancelled), StrCat("from replica ", peer.value()));
    if (status.ok() || absl::IsCancelled(status) || absl::IsResourceExhausted(status)) return true;
    const CheckpointSink::Progress progress = sink_.progress();
    const MonotonicTime patience = std::clamp<MonotonicTime>(
        std::chrono::seconds(progress.present / kUsualBytesPerSecond), options_.patience, kLongestPatience);
    return !sink_.Place().id.empty() && progress.from == peer && options_.clock->Now() - heard_ < patience;
  };
  const ReplicaId sender = sink_.Place().id.empty() && !sink_.ended() ? ReplicaId() : sink_.progress().from;
  if (sender == ReplicaId() || !settled(sender)) {
    std::vector<ReplicaId> in_turn = peers;
    options_.transport->SortNearestFirst(&in_turn);
    (void)std::ranges::any_of(in_turn, [&](ReplicaId peer) { return peer != sender && settled(peer); });
  }
  TERRANE_RETURN_IF_ERROR(status);
  return sink_.Finish();
}

absl::Status CheckpointFetch::FetchFrom(ReplicaId peer, Position at_least, const std::atomic<bool>* cancelled) {
  while (!sink_.ended()) {
    const uint64_t before = sink_.progress().received;
    const std::string id = sink_.Place().id;
    TERRANE_RETURN_IF_ERROR(sink_.BeginStream(peer));
    const absl::Status status = options_.transport->FetchCheckpoint(peer, at_least, &sink_, cancelled);
    const bool brought = sink_.progress().received > before;
    if (brought || sink_.Place().id != id) heard_ = options_.clock->Now();
    if (sink_.ended()) break;
    if (*cancelled) return absl::CancelledError("the checkpoint is no longer wanted");
    if (!brought && IsRefusal(status) && sink_.progress().from == peer) sink_.GiveUp();
    if (!brought || sink_.Place().id.empty() || absl::IsResourceExhausted(status)) {
      return status.ok() ? Unavailable("the checkpoint ended early") : status;
    }
    if (status.ok()) continue;
    LogInfo("replication", "continues a broken transfer of a checkpoint",
            {{"from", peer}, {"file", sink_.Place().file}, {"offset", sink_.Place().offset}, {"status", status}});
  }
  return absl::OkStatus();
}

absl::Status CheckpointFetch::CheckSpace(uint64_t bytes) const {
  TERRANE_ASSIGN_OR_RETURN(const DiskSpace space, options_.file_system->Space(options_.directory));
  const uint64_t reserve =
      options_.disk_reserve_bytes != 0 ? options_.disk_reserve_bytes : DefaultDiskReserve(space.total_bytes);
  const uint64_t needed = (options_.needs_room_twice ? 2 * bytes : bytes) + reserve;
  if (space.free_bytes >= needed) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted, "the disk of ", options_.directory.string(), " has ",
                    space.free_bytes, " bytes free; a checkpoint of ", bytes, " bytes needs ", needed,
                    ", including the reserve");
}

}  // namespace terrane::replication
