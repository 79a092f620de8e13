// ChunkFrontend: merges and pins, and how commands by hand and the balancer keep out of each other's way.
#include "absl/cleanup/cleanup.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/placement/chunk_frontend.h"
#include "metadata/shard_reports.h"
#include "migration/ranges.h"

namespace terrane::metadata {
namespace {

// A merge must not take documents out of their zone, or off the shard that they are pinned to.
absl::Status CheckMayShareAShard(Node& node, const v1::Chunk& left, const v1::Chunk& right) {
  if (left.pinned() && right.pinned() && left.shard() != right.shard()) {
    return FailedPrecondition("the chunks are pinned to ", left.shard(), " and to ", right.shard(),
                              ". Unpin the one that may move (terrane chunk unpin)");
  }
  const std::string& border = right.range().min();
  return node.Read([&](const State& state) -> absl::Status {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(left.collection_id()));
    if (entry == nullptr) return absl::OkStatus();  // the command is refused
    for (const v1::Zone& zone : entry->record.zones()) {
      if (zone.range().min() != border && zone.range().max() != border) continue;
      return FailedPrecondition("a border of zone ", zone.name(),
                                " lies between the chunks. Change the zone first (terrane zone list)");
    }
    return absl::OkStatus();
  });
}

}  // namespace

std::set<ChunkFrontend::ChunkName> ChunkFrontend::BusyChunks() const {
  std::lock_guard lock(mutex_);
  std::set<ChunkName> busy(by_hand_.begin(), by_hand_.end());
  for (const auto& [name, split] : splits_) busy.insert(name);
  return busy;
}

absl::StatusOr<v1::CommandResult> ChunkFrontend::CommitFor(const std::vector<v1::Chunk>& chunks,
                                                           v1::MetadataCommand command, MonotonicTime deadline) {
  std::vector<ChunkName> names;
  const bool planned = !command.note().empty();
  {
    std::lock_guard lock(mutex_);
    for (const v1::Chunk& chunk : chunks) {
      const ChunkName& name = names.emplace_back(chunk.collection_id(), chunk.range().min());
      if (splits_.contains(name))
        return FailedPrecondition("chunk ", migration::FromProto(chunk.range()).ToString(), " is being split");
      if (planned && by_hand_.contains(name)) return Aborted("a person has taken the chunk");
    }
    for (const ChunkName& name : names) ++moves_[name];
    if (planned) planned_ = names;
  }
  const absl::Cleanup leave = [&] {
    std::lock_guard lock(mutex_);
    for (const ChunkName& name : names) {
      if (--moves_[name] == 0) moves_.erase(name);
    }
    if (planned) planned_.clear();
  };
  return node_->Commit(std::move(command), deadline);
}

absl::Status ChunkFrontend::SplitFor(const std::string& note, const v1::Chunk& chunk,
                                     const v1::SplitChunkRequest& request, MonotonicTime deadline) {
  return SplitInTurn(chunk, request, note, deadline).status();
}

absl::StatusOr<v1::Chunk> ChunkFrontend::TakeFromBalancer(const std::string& collection, const std::string& key,
                                                          std::shared_ptr<void>* claim, MonotonicTime deadline) {
  constexpr std::chrono::milliseconds kBetweenLooksAtTheChunk(20);
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const v1::Chunk chunk, FindChunk(collection, key));
    const ChunkName name(chunk.collection_id(), chunk.range().min());
    std::unique_lock lock(mutex_);

    const auto mark = by_hand_.insert(name);
    const auto split = splits_.find(name);

    const bool is_planning =
        (split != splits_.end() && split->second.planned) || std::ranges::count(planned_, name) > 0;
    lock.unlock();
    *claim = std::shared_ptr<void>(nullptr, [this, mark](void*) {
      std::lock_guard unmark(mutex_);
      by_hand_.erase(mark);
    });
    TERRANE_ASSIGN_OR_RETURN(v1::Chunk now, FindChunk(collection, key));
    const std::optional<v1::Migration> move = node_->FindMigration(MigrationId(now.migration_id()));
    const bool is_moving = move && !move->cause().empty();
    if (!is_planning && !is_moving && now.range().min() == name.second) return now;
    if (is_moving && migration::BeforeCommit(migration::StageOf(*move)) && !move->abort_requested()) {
      v1::MetadataCommand command;
      command.set_request_id(NewUniqueBytes());
      command.mutable_request_abort()->set_id(move->id());
      command.mutable_request_abort()->set_why("a command by hand replaces it");
      // The move may have been committed meanwhile.
      const absl::Status asked = node_->Commit(std::move(command), deadline).status();
      if (!absl::IsFailedPrecondition(asked)) TERRANE_RETURN_IF_ERROR(asked);
    }
    TERRANE_RETURN_IF_ERROR(node_->CheckLeader());
    const MonotonicTime next = node_->clock()->Now() + kBetweenLooksAtTheChunk;
    if (next >= deadline)
      return absl::DeadlineExceededError("the balancer is still moving or splitting the chunk; repeat the command");
    const Revision seen = node_->Read([](const State& state) { return state.revision(); });
    node_->machine().WaitUntil(next, [seen](const State& state) { return state.revision() != seen; });
  }
}

absl::StatusOr<v1::PinChunkResponse> ChunkFrontend::Pin(const v1::PinChunkRequest& request, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  TERRANE_ASSIGN_OR_RETURN(const v1::Chunk chunk, FindChunk(request.collection(), request.key()));
  v1::MetadataCommand command;
  command.set_request_id(NewUniqueBytes());
  command.mutable_pin_chunk()->set_collection_id(chunk.collection_id());
  command.mutable_pin_chunk()->set_key(request.key());
  command.mutable_pin_chunk()->set_pinned(request.pinned());
  TERRANE_ASSIGN_OR_RETURN(const v1::CommandResult result, node_->Commit(std::move(command), deadline));
  v1::PinChunkResponse response;
  *response.mutable_chunk() = result.chunks(0);
  return response;
}

absl::StatusOr<v1::MergeChunksResponse> ChunkFrontend::Merge(const v1::MergeChunksRequest& request,
                                                             MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(node_->Barrier(deadline));
  TERRANE_RETURN_IF_ERROR(node_->CheckLevel(kPlacementLevel));
  // A repeated request would merge one more chunk.
  std::optional<v1::CommandResult> result =
      node_->Read([&](const State& state) { return state.ResultOf(request.request_id()); });
  if (!result) {
    const auto is_last = [&] {
      return InvalidArgument("this is the last chunk of ", request.collection(),
                             ". A merge takes a chunk and the next one, so name a key of the first");
    };
    // A request that is refused must not abort the balancer's move.
    TERRANE_ASSIGN_OR_RETURN(const v1::Chunk before, FindChunk(request.collection(), request.key()));
    if (before.range().unbounded()) return is_last();
    std::shared_ptr<void> left_claim;
    std::shared_ptr<void> right_claim;
    TERRANE_ASSIGN_OR_RETURN(const v1::Chunk left,
                             TakeFromBalancer(request.collection(), request.key(), &left_claim, deadline));
    if (left.range().unbounded()) return is_last();
    TERRANE_ASSIGN_OR_RETURN(const v1::Chunk right,
                             TakeFromBalancer(request.collection(), left.range().max(), &right_claim, deadline));
    TERRANE_RETURN_IF_ERROR(CheckMayShareAShard(*node_, left, right));
    if (left.copy_id() != right.copy_id())
      TERRANE_RETURN_IF_ERROR(CheckAnswers(*node_, left.shard(), right.shard(), deadline));
    v1::MetadataCommand command;
    command.set_request_id(request.request_id().empty() ? NewUniqueBytes() : request.request_id());
    v1::MetadataCommand::MergeChunks& merge = *command.mutable_merge_chunks();
    merge.set_collection_id(left.collection_id());
    *merge.mutable_left() = left.range();
    *merge.mutable_right() = right.range();
    merge.set_target(right.pinned() && !left.pinned() ? right.shard() : left.shard());
    TERRANE_ASSIGN_OR_RETURN(result, CommitFor({left, right}, std::move(command), deadline));
  }
  v1::MergeChunksResponse response;
  if (result->has_migration()) *response.mutable_migration() = result->migration();
  if (!result->chunks().empty()) *response.mutable_chunk() = result->chunks(0);
  return response;
}

}  // namespace terrane::metadata
