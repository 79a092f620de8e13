// Fetches a range from the source, segment by segment, and builds files from it. Runs ahead of the thread that adds the
// files to the store.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "migration/ownership/ownership.h"
#include "migration/transfer/import_source.h"
#include "storage/store.h"

namespace terrane::shard {

struct ReadySegment {
  KeyRange range;
  Position position;  // the source's log position that the data reflects
  storage::BuiltSegment built;
  int64_t chunk_bytes = 0;        // size of the whole chunk, as reported by the source
  std::vector<std::string> cuts;  // as in SegmentBatch
  // Of a tiny chunk: all its records. `built` then has no files, and only the sizes in its digest.
  std::optional<terrane::v1::ImportBatch> records;
};

struct SegmentRequest {
  MoveRef move;
  CopyId source_copy;
  CopyId copy;     // the copy on this shard
  KeyRange range;  // the range that is missing
  Position pin;    // no segment may reflect an earlier position: it could lack data (trap T58)
  int64_t segment_bytes = 0;
  int64_t tiny_bytes = 0;  // if all of `range` has less, no files are built
  int streams = 1;         // so many pieces of the range may be fetched at once
  // Returns the present pace. Null: there is none. A pause ends the fetch with kCancelled, which frees the source.
  std::function<terrane::v1::MovePace()> pace;
  // Called after each message of the source, with its size. May wait. May be null.
  std::function<void(const terrane::v1::SegmentBatch&, int64_t bytes)> received;
  std::function<bool()> cancelled;  // may be null
};

// The first part of the copy's range that no segment covers. REQUIRES: !Covers(chunk.range).
KeyRange MissingRange(const OwnedChunk& chunk);

// Fetches one segment, beginning at request.range.min, and builds its files. Blocks.
absl::StatusOr<ReadySegment> FetchSegment(storage::Store* store, ImportSource* source, const SegmentRequest& request);

// Fetches on threads of its own, which have low priority. With the first segment, the source cuts the rest of the range into
// pieces, and each stream takes one after the other. While a stream fetches a segment, its last one is synced, and an earlier
// one is added to the store.
class SegmentPipeline {
 public:
  using Request = SegmentRequest;
  SegmentPipeline(storage::Store* store, ImportSource* source, Request request);
  // Waits for the running calls. To end them quickly, stop the source before.
  ~SegmentPipeline();

  // Returns the next segment, in no order; nullopt after the last one. After an error the pipeline has ended. Blocks.
  absl::StatusOr<std::optional<ReadySegment>> Next();
  void Cancel();

 private:
  void Run();
  absl::Status FetchPiece(KeyRange rest);
  // Leaves the first piece in `rest`, and begins further streams for the others. Requires mutex_.
  void Divide(const std::vector<std::string>& cuts, KeyRange* rest);
  bool HasEnded();

  storage::Store* const store_;
  ImportSource* const source_;
  const Request request_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::future<absl::StatusOr<ReadySegment>>> ready_;
  std::deque<KeyRange> pieces_;  // that no stream has taken
  int running_ = 0;              // streams
  absl::Status error_;           // the first one; it ends all streams
  bool cancelled_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace terrane::shard
