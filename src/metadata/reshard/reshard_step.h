// One step of a resharding, with its record as it was when the step began. Private to the files reshard_stage*.cc.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "document/shard_key.h"
#include "metadata/reshard/reshard_calls.h"
#include "migration/limits.h"

namespace terrane::metadata {

class ReshardStep {
 public:
  // `collection` carries the record.
  ReshardStep(ReshardCalls* calls, const v1::Collection& collection)
      : calls_(*calls), node_(calls->node()), carrier_(collection), record_(collection.resharding()) {}

  // kInvalidArgument, kOutOfRange and DIGEST_MISMATCH say that the resharding cannot succeed.
  absl::Status Run();
  // Stores the progress, with this stage.
  absl::Status Advance(v1::Resharding::Stage to, v1::MetadataCommand::AdvanceResharding details = {});

 private:
  using Questions = std::vector<ReshardCalls::Question>;
  static constexpr std::chrono::seconds kTimeForShards{5};
  static constexpr std::chrono::milliseconds kTimeForEachChunk{50};
  static constexpr int64_t kPageBytes = 1 << 20;

  // reshard_stages.cc
  MonotonicTime Soon() const { return calls_.Now() + kTimeForShards; }
  std::set<std::string> ShardsOf(uint32_t collection) const;
  // The same step for each shard of the collection.
  Questions ForShardsOf(uint32_t collection, v1::ReshardEntry::Kind kind) const;
  v1::ReshardEntry Entry(uint32_t collection, v1::ReshardEntry::Kind kind) const;
  // kAborted if an operator has stopped or cancelled the resharding since the step began.
  absl::Status CheckStillWanted() const;
  migration::Limits LimitsOfMoves() const;
  absl::Status Create();
  absl::Status End(v1::ReshardEntry::Kind kind, v1::Resharding::Stage next);

  // reshard_stage_prepare.cc
  absl::Status Prepare();
  // Lets `advance` pass on the indexes and options that `source` has.
  absl::Status AddSchema(const v1::Collection& source, v1::MetadataCommand::AdvanceResharding* advance) const;
  // Gives the target the indexes and options that have changed. Returns what it waits for, for people. Empty: it has all.
  absl::StatusOr<std::string> FollowSchema();
  absl::StatusOr<std::vector<std::string>> ChooseShards();
  absl::StatusOr<std::vector<std::string>> ChooseSplitPoints(const document::ShardKeyPattern& pattern, size_t shards);
  absl::StatusOr<std::vector<std::string>> SampleKeys();

  // reshard_stage_copy.cc
  // The first old chunk that begins at or after `min`; nullopt: there is none.
  std::optional<v1::Chunk> SourceChunkFrom(const std::string& min) const;
  // Completes a request, so that it reads this chunk.
  v1::ReadRekeyedRequest ForChunk(const v1::Chunk& chunk, v1::ReadRekeyedRequest request) const;
  absl::StatusOr<v1::RekeyedPage> ReadChunk(const v1::Chunk& chunk, v1::ReadRekeyedRequest request);
  // What all senders of a new round get, without their reads.
  absl::StatusOr<v1::ReshardStep> NewRound();
  // Waits until these bytes of one sender keep to its limit.
  absl::Status KeepToLimit(const v1::MovePace& pace, MonotonicTime began, int64_t bytes) const;
  absl::Status CopyRound();
  // Brings the page of each ReadRekeyedRequest into the new chunks.
  absl::StatusOr<std::vector<v1::RekeyedSent>> SendPages(Questions reads, MonotonicTime deadline);
  // Brings one page of changes from each shard. Returns whether these were all. `fences`: their positions, by cursor.
  absl::StatusOr<bool> CopyChanges(const std::vector<uint64_t>& fences, MonotonicTime deadline);

  // reshard_stage_relay.cc: in place of CopyRound and SendPages
  absl::Status RelayCopy();
  absl::StatusOr<std::vector<v1::RekeyedSent>> RelayPages(const Questions& reads, MonotonicTime deadline);

  // reshard_stage_indexes.cc
  // Has the new chunks build their indexes. If they need longer, it waits a moment and returns how far they are, for
  // people. Empty: they have all.
  absl::StatusOr<std::string> BuildIndexes();

  // reshard_stage_switch.cc
  // Whether the setting for tests holds moves, and so this resharding, at that point.
  bool IsHeldAt(std::string_view point) const;
  absl::Status CatchUp();
  absl::Status OpenFences();
  absl::Status Switch();
  absl::Status AwaitProxies() const;
  absl::Status DescribeTarget(MonotonicTime deadline, v1::MetadataCommand::AdvanceResharding* proof) const;
  absl::StatusOr<v1::MetadataCommand::AdvanceResharding> FenceAndProve();
  absl::StatusOr<v1::Digest> Seal(uint64_t after_time, MonotonicTime deadline);

  ReshardCalls& calls_;
  Node& node_;
  const v1::Collection carrier_;  // the collection with the record
  const bool relays_ = !node_.CheckLevel(kDirectReshardingLevel).ok();
  v1::Resharding record_;
  v1::ReshardingProgress& progress_ = *record_.mutable_progress();
  uint64_t last_revision_ = 0;  // of the last Advance
  bool has_old_lock_ = false;   // in the last answers to CopyChanges
};

}  // namespace terrane::metadata
