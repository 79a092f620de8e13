// Lists, splits and moves chunks, and answers questions about moves. It checks requests and proposes commands; the
// coordinator carries out the moves. Thread-safe. All functions block, so call them on a worker. They work on the
// leader; other nodes return kUnavailable with NOT_LEADER.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "metadata/waiting.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/placement.pb.h"

namespace terrane::migration {
class Coordinator;
}

namespace terrane::metadata {

class Node;

class ChunkFrontend {
 public:
  using ChunkName = std::pair<uint32_t, std::string>;  // collection, range.min

  // Both must outlive this object.
  ChunkFrontend(Node* node, migration::Coordinator* coordinator) : node_(node), coordinator_(coordinator) {}

  const migration::Coordinator& coordinator() const { return *coordinator_; }

  absl::StatusOr<v1::ListChunksResponse> List(const v1::ListChunksRequest& request, MonotonicTime deadline);
  // Splits a chunk. The shard has until `deadline` to read it. If the same split is already running, waits for it and
  // returns its answer; if that call had less time, tries again. Errors:
  //   kFailedPrecondition with MIGRATION_CONFLICT   the chunk is moving (trap T42). In the same way, a chunk cannot
  //                                                 begin to move while it is split
  //   kFailedPrecondition                           the chunk is being split at another key
  //   kDeadlineExceeded                             the shard may have split the chunk; a repeated call finds out
  absl::StatusOr<v1::SplitChunkResponse> Split(const v1::SplitChunkRequest& request, MonotonicTime deadline);
  // Registers a move. Repeating a request_id returns the same move instead of starting a second one (trap T41).
  // kFailedPrecondition: one of the two shards does not answer.
  absl::StatusOr<v1::MoveChunkResponse> Move(const v1::MoveChunkRequest& request, MonotonicTime deadline);
  absl::StatusOr<v1::MergeChunksResponse> Merge(const v1::MergeChunksRequest& request, MonotonicTime deadline);
  absl::StatusOr<v1::PinChunkResponse> Pin(const v1::PinChunkRequest& request, MonotonicTime deadline);

  // For the balancer. Split, Move and Merge are by hand, and end the balancer's move of the same chunk first.
  absl::Status SplitFor(const std::string& note, const v1::Chunk& chunk, const v1::SplitChunkRequest& request,
                        MonotonicTime deadline);
  // Commits a command that moves or merges these chunks, unless one of them is being split.
  absl::StatusOr<v1::CommandResult> CommitFor(const std::vector<v1::Chunk>& chunks, v1::MetadataCommand command,
                                              MonotonicTime deadline);
  // The chunks that are being split, or that a call is about to move.
  std::set<ChunkName> BusyChunks() const;
  absl::StatusOr<v1::Chunk> FindChunk(const std::string& collection, const std::string& key);

  absl::StatusOr<v1::ListMigrationsResponse> ListMigrations(const v1::ListMigrationsRequest& request,
                                                            MonotonicTime deadline);
  absl::StatusOr<v1::ShowMigrationResponse> ShowMigration(const v1::ShowMigrationRequest& request,
                                                          MonotonicTime deadline);
  absl::StatusOr<v1::AbortMigrationResponse> AbortMigration(const v1::AbortMigrationRequest& request,
                                                            MonotonicTime deadline);
  absl::StatusOr<v1::PauseMigrationResponse> PauseMigration(const v1::PauseMigrationRequest& request,
                                                            MonotonicTime deadline);
  absl::StatusOr<v1::DecideMigrationResponse> DecideMigration(const v1::DecideMigrationRequest& request,
                                                              MonotonicTime deadline);

 private:
  using SplitAnswer = absl::StatusOr<v1::SplitChunkResponse>;
  struct RunningSplit {
    std::string at;
    bool planned = false;  // by the balancer
    Waiting<SplitAnswer> answer;
  };

  // What went wrong with the chunk, for people.
  absl::Status Explain(const absl::Status& status, const v1::Chunk& chunk);
  // Aborts the balancer's move of the chunk with this key, or waits for its end or for its split. Returns the chunk then.
  // The balancer leaves the chunk alone as long as `claim` exists.
  absl::StatusOr<v1::Chunk> TakeFromBalancer(const std::string& collection, const std::string& key,
                                             std::shared_ptr<void>* claim, MonotonicTime deadline);
  // Starts a split, or returns the running one if it is the same (`joined`). kFailedPrecondition: not possible now.
  absl::StatusOr<RunningSplit> BeginSplit(const v1::Chunk& chunk, const std::string& at, bool planned, bool* joined);
  SplitAnswer SplitInTurn(const v1::Chunk& chunk, const v1::SplitChunkRequest& request, const std::string& note,
                          MonotonicTime deadline);
  SplitAnswer RunSplit(const v1::Chunk& chunk, const v1::SplitChunkRequest& request, const std::string& note,
                       MonotonicTime deadline);
  absl::StatusOr<v1::MoveChunkResponse> Register(const v1::Chunk& chunk, const v1::MoveChunkRequest& request,
                                                 MonotonicTime deadline);
  void EndSplit(const v1::Chunk& chunk, const RunningSplit& running, SplitAnswer answer);

  Node* const node_;
  migration::Coordinator* const coordinator_;
  // Ensures that a chunk is not split twice at once, nor split while a move of it is being registered.
  mutable std::mutex mutex_;
  std::map<ChunkName, RunningSplit> splits_;
  std::map<ChunkName, int> moves_;  // the number of moves that are being registered
  std::multiset<ChunkName> by_hand_;
  std::vector<ChunkName> planned_;  // of the one move or merge that the balancer is registering
};

}  // namespace terrane::metadata
