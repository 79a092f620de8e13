#include "server/mongod/chunk_mover.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::server::mongod {
namespace {

constexpr std::chrono::milliseconds kBetweenMoves(100);
constexpr std::chrono::seconds kTimeForStep(2);
constexpr int kMovesAtOnce = 2;
constexpr int kChunksOfCollection = 4;

}  // namespace

void ChunkMover::Run() {
  while (loop_.Sleep(kBetweenMoves)) {
    // The application may drop or change a collection at any time.
    if (const absl::Status status = Step(); !status.ok()) LogDebug("mover", "skips a move", {{"status", status}});
  }
}

void ChunkMover::WhilePaused(const std::function<void()>& wait) {
  const MutexLock lock(step_mutex_);
  wait();
}

absl::Status ChunkMover::Step() {
  const MutexLock lock(step_mutex_);
  v1::ListChunksResponse all;
  TERRANE_RETURN_IF_ERROR(Ask(v1::ListChunksRequest(), &all));
  const v1::ChunkInfo* const chosen = Choose(all);
  if (chosen == nullptr) return absl::OkStatus();
  const auto is_sibling = [chosen](const v1::ChunkInfo& other) { return other.collection() == chosen->collection(); };
  if (chosen->digest().documents().count() > 1 &&
      std::count_if(all.chunks().begin(), all.chunks().end(), is_sibling) < kChunksOfCollection) {
    if (const absl::Status status = Split(*chosen); !status.ok())
      LogDebug("mover", "moves the chunk whole", {{"status", status}});
  }
  v1::MoveChunkRequest move;
  move.set_collection(chosen->collection());
  move.set_key(chosen->chunk().range().min());
  move.set_target(chosen->chunk().shard() == "s1" ? "s2" : "s1");
  move.set_request_id(NewUniqueBytes());
  v1::MoveChunkResponse begun;
  return Ask(move, &begun);
}

const v1::ChunkInfo* ChunkMover::Choose(const v1::ListChunksResponse& all) {
  std::map<uint32_t, uint64_t> before = std::exchange(digests_, {});
  for (const v1::ChunkInfo& one : all.chunks()) digests_[one.chunk().collection_id()] += one.digest().documents().low();
  std::vector<const v1::ChunkInfo*> changed;
  std::vector<const v1::ChunkInfo*> resting;
  int moving = 0;
  for (const v1::ChunkInfo& one : all.chunks()) {
    const uint32_t id = one.chunk().collection_id();
    if (one.chunk().migration_id() != 0) {
      ++moving;
    } else {
      (before[id] != digests_[id] ? changed : resting).push_back(&one);
    }
  }
  const std::vector<const v1::ChunkInfo*>& among =
      changed.empty() || (!resting.empty() && random_.OneIn(4)) ? resting : changed;
  return among.empty() || moving >= kMovesAtOnce ? nullptr : among[random_.Below(among.size())];
}

absl::Status ChunkMover::Split(const v1::ChunkInfo& chunk) {
  v1::SplitChunkRequest split;
  split.set_collection(chunk.collection());
  split.set_key(chunk.chunk().range().min());
  v1::SplitChunkResponse halves;
  if (Ask(split, &halves).ok()) return absl::OkStatus();
  v1::SpreadCollectionRequest spread;
  spread.set_collection(chunk.collection());
  v1::SpreadCollectionResponse answer;
  TERRANE_RETURN_IF_ERROR(Ask(spread, &answer));
  return Ask(split, &halves);
}

absl::Status ChunkMover::Ask(const google::protobuf::Message& request, google::protobuf::Message* response) {
  return admin_.Run(frames::Call(Clock::System()->Now() + kTimeForStep), "", request, response);
}

}  // namespace terrane::server::mongod
