// Calls to one server of frames, for threads that wait for their answers. Each running call has a connection of its own,
// so no other thread has to read its answer.
#pragma once

#include <google/protobuf/message_lite.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/hybrid_clock.h"
#include "common/base/mutex.h"
#include "net/frames/stream.h"
#include "net/frames/tls.h"

namespace terrane::frames {

// Thread-safe.
class BlockingClient {
 public:
  struct Options {
    std::string address;             // host:port
    std::string host;                // that the server's certificate must name
    std::shared_ptr<const Tls> tls;  // null: unencrypted
    HybridClock* hybrid_clock = nullptr;
  };
  explicit BlockingClient(Options options) : options_(std::move(options)) {}

  struct CallOptions {
    MonotonicTime deadline;
    const std::function<bool()>* cancelled = nullptr;  // null: it cannot be cancelled
    std::shared_ptr<const std::string> token;          // of a login; null: none
  };
  struct Answer {
    absl::Status status;
    int64_t resent = 0;      // how often the server has sent the request again
    bool cancelled = false;  // by this client
  };
  // nullopt: there is no connection, or the server does not have the method in frames. Nothing was done; use gRPC. The errors of Answer are those of net/frames/errors.h
  // and of the server.
  std::optional<Answer> Call(uint16_t method, const google::protobuf::MessageLite& request,
                             google::protobuf::MessageLite* response, const CallOptions& options);

 private:
  struct Idle {
    Stream stream;
    MonotonicTime since;
    std::shared_ptr<const std::string> token;  // the last one that was sent on it
  };
  std::optional<Idle> Connection(MonotonicTime deadline);

  const Options options_;
  Mutex mutex_;
  std::deque<Idle> idle_ ABSL_GUARDED_BY(mutex_);       // the last is used first
  MonotonicTime try_again_ ABSL_GUARDED_BY(mutex_){0};  // not before
};

}  // namespace terrane::frames
