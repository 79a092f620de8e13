// The state of a walk in key order: which shard to ask for which ranges, and which results are next. Pure.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/routing/chunk_map.h"
#include "common/base/packed_strings.h"
#include "proxy/route/walk_page.h"
#include "proxy/route/walk_piece.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// The fields of a shard's answer.
struct RangeAnswer {
  bool done = false;
  std::string resume;
  google::protobuf::RepeatedPtrField<v1::RangeProgress> ranges;
  PackedStrings documents;
  bool is_damaged = false;  // the documents cannot be told apart
  std::string places;
  google::protobuf::RepeatedField<uint32_t> place_ends;
  int64_t skipped = 0;
};

struct RangeSlot {
  WalkPiece piece;
  bool is_new = true;     // it was never considered for a request
  bool is_taken = false;  // `shard` is asked for it, or has answered
  ShardName shard;
  bool only_first = false;  // it is asked only when all before it is given
  // Set: these are the results from the beginning of the piece up to the next slot.
  std::shared_ptr<RangeAnswer> answer;
  int next = 0;  // of its documents
  int end = 0;
  int64_t bytes = 0;
};

// What one request asks for.
struct RangeBatch {
  std::vector<std::list<RangeSlot>::iterator> slots;
  ShardName shard;  // empty: the owner is not known
  google::protobuf::RepeatedPtrField<v1::Route> others;
  bool is_first = false;  // nothing is left before it
  int64_t skip = 0;
  int64_t limit = 0;
  int64_t page_bytes = 0;  // this one and the next: as in ShardScanRequest
  int64_t most_bytes = 0;
};

class RangeSlots {
 public:
  struct Limits {
    int64_t skip = 0;
    int64_t limit = 0;
    size_t shards = 1;        // that are asked at once
    int64_t bytes_ahead = 0;  // a shard is not asked while so many of its bytes wait
  };
  RangeSlots(std::deque<WalkPiece> pieces, Limits limits);

  // The requests to send now. Each must end with Answered or Reopen.
  std::vector<RangeBatch> Ask(const routing::ChunkMap& map, CollectionId collection);
  absl::Status Answered(const RangeBatch& batch, RangeAnswer answer);
  static void Reopen(const RangeBatch& batch);
  bool IsFirst(const RangeBatch& batch) const { return batch.slots[0] == slots_.begin(); }

  // nullopt: the first range has not answered.
  std::optional<WalkPage> Take(const Room& room = {});
  int64_t BytesAhead() const;

 private:
  using Slot = std::list<RangeSlot>::iterator;
  void FitToChunk(Slot slot, const KeyRange& chunk);
  void TakeDocuments(const Room& room, RangeSlot* slot, WalkPage* page);
  void SetLimits(size_t shards, RangeBatch* batch) const;

  std::list<RangeSlot> slots_;  // in key order
  Limits left_;
  std::optional<WalkPiece> after_last_;  // of the documents that were taken; nullopt: not known
};

}  // namespace terrane::proxy
