// The loop of a stream: reads a page of changes, delivers it, and only then stores the position after it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/clock.h"
#include "terrane/v1/changes.pb.h"
#include "tools/streams/stream_records.h"
#include "tools/streams/stream_target.h"

namespace terrane::tools {

// Lets the request continue at the position of the stream.
inline void ContinueAt(const StreamRecord& record, v1::ReadChangesRequest* request) {
  request->set_resume_token(record.token);
  request->set_start_time(record.token.empty() ? record.time + 1 : 0);
}

// Calls block. Not thread-safe.
class StreamRun {
 public:
  static constexpr uint64_t kEndless = UINT64_MAX;

  // What the program around the stream provides.
  struct Host {
    // `is_endless`: wait without a limit while the cluster is unavailable.
    std::function<absl::StatusOr<v1::ReadChangesResponse>(const v1::ReadChangesRequest&, bool is_endless)> read;
    std::function<bool()> cancelled;
    std::function<void(const std::string&)> warn;
    // The run has claimed the stream. `continues`: an earlier run has left a position.
    std::function<void(const StreamRecord&, bool continues)> began;
    // The target has more events. `events` counts all of this run.
    std::function<void(const StreamRecord&, int64_t events)> delivered;
  };

  struct Options {
    StreamRecord record;             // name, scope, target and options
    v1::ReadChangesRequest request;  // the first one of a new stream
    bool is_named = false;           // the user chose the name
    bool is_file = false;
    uint64_t end = kEndless;  // a `complete_time`
  };

  StreamRun(StreamRecords* records, StreamTarget* target, Options options, Host host);

  // OK: the run has reached its end or was cancelled, and its position is durable.
  absl::Status Run();

  const StreamRecord& record() const { return record_; }
  int64_t delivered() const { return delivered_; }

 private:
  absl::StatusOr<v1::ReadChangesResponse> Begin();
  absl::StatusOr<v1::ReadChangesResponse> Read(bool is_endless);
  absl::Status Follow(v1::ReadChangesResponse page);
  absl::Status Deliver(const v1::ReadChangesResponse& page);
  void Advance(const v1::ReadChangesResponse& page);
  absl::Status StoreIfDue();

  StreamRecords& records_;
  StreamTarget& target_;
  const Options options_;
  const Host host_;
  v1::ReadChangesRequest request_;
  StreamRecord record_;     // has only positions that the target has acknowledged
  bool continues_ = false;  // the stream has a position from before the next page
  uint32_t own_collection_ = 0;
  MonotonicTime stored_at_;
  bool has_unstored_events_ = false;
  int64_t delivered_ = 0;
};

}  // namespace terrane::tools
