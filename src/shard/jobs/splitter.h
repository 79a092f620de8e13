// Splits a chunk with exact digests while writes continue (ownership_split.cc explains how).
#pragma once

#include <condition_variable>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe.
class Splitter {
 public:
  explicit Splitter(const Core* core) : core_(core) {}

  struct Result {
    EntryResult entry;
    std::string at;
  };
  // Splits a chunk. Blocks while it reads the chunk, and before that while another call splits the same range. May be
  // repeated: if the range already consists of two chunks, or has a border at `at`, the answer is that
  // border. So a repeated call gets the result of the call for which it has waited, or tries again if that one
  // failed. Errors:
  //   kNotFound                      this shard owns no such chunk
  //   kFailedPrecondition            the chunk is moving, or has no middle
  //   kDeadlineExceeded, kCancelled  the call has ended; the split was given up
  //   kDataLoss                      the data on this replica's disk does not match its running digest; nothing was
  //                                  split
  absl::StatusOr<Result> Split(const CallState& call, const terrane::v1::SplitChunkStep& step);

 private:
  // Ensures that calls for overlapping ranges run one after another.
  class Turn {
   public:
    Turn(Splitter* splitter, CollectionId collection, KeyRange range)
        : splitter_(splitter), place_(collection, std::move(range)) {}
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    // Blocks until no other call uses the range. Returns an error if the caller no longer waits.
    absl::Status Wait(const CallState& call);

   private:
    Splitter* const splitter_;
    const std::pair<CollectionId, KeyRange> place_;
    bool mine_ = false;
  };

  absl::StatusOr<EntryResult> SplitOne(const CallState& call, const OwnedChunk& chunk, const std::string& at);
  absl::StatusOr<EntryResult> Begin(const OwnedChunk& chunk, const std::string& at);
  absl::StatusOr<EntryResult> Finish(const CallState& call, const OwnedChunk& chunk, const std::string& at,
                                     Position begin);

  const Core* const core_;
  std::mutex mutex_;
  std::condition_variable over_;
  std::vector<std::pair<CollectionId, KeyRange>> running_;  // ranges that are being split; they do not overlap
};

}  // namespace terrane::shard
