// Who answers the calls that a loop makes: a server at the other end of a connection, or this process itself. All
// functions but Run are for the loop's thread.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "common/base/clock.h"

namespace terrane::frames {

// The response of a call, valid while it is handed over.
struct Reply {
  std::string_view payload;                          // serialized
  google::protobuf::MessageLite* message = nullptr;  // or, if it was never serialized, itself

  // False: it cannot be read.
  template <typename Response>
  bool MoveTo(Response* response) const {
    if (message == nullptr) return response->ParseFromArray(payload.data(), static_cast<int>(payload.size()));
    static_cast<Response*>(message)->Swap(response);
    return true;
  }
};

class Peer {
 public:
  using Then = std::function<void(absl::Status, const Reply&)>;
  virtual ~Peer() = default;

  // The number of the next call.
  uint32_t NewCall() { return ++last_call_; }
  // Calls `then` on this thread, perhaps before it returns: with the answer; with kDeadlineExceeded; or with kUnavailable
  // if the connection is lost, so the request may have been carried out. The request must live until then.
  void Call(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request, MonotonicTime deadline,
            Then then);
  // Ends the call with kCancelled, if it is still running.
  void Cancel(uint32_t call);
  bool has_calls() const { return !pending_.empty(); }
  // Whether it can take no more calls.
  virtual bool gone() const = 0;
  // Runs the task on the loop's thread. For any thread.
  virtual void Run(std::function<void()> task) = 0;

 protected:
  virtual void Begin(uint32_t call, uint16_t method, const google::protobuf::MessageLite& request,
                     MonotonicTime deadline) = 0;
  // The caller no longer waits for the answer.
  virtual void Abandon(uint32_t call) = 0;
  // Expire() is to be called at this time.
  virtual void WakeAt(MonotonicTime time) = 0;

  void Expire();
  // Does nothing if the call has ended already.
  void End(uint32_t call, absl::Status status, const Reply& reply);
  void EndAll(const absl::Status& status);

 private:
  struct Pending {
    MonotonicTime deadline;
    Then then;
  };
  void WakeBy(MonotonicTime deadline);

  absl::flat_hash_map<uint32_t, Pending> pending_;
  uint32_t last_call_ = 0;
  MonotonicTime wakes_at_ = MonotonicTime::max();
};

// Finds who answers calls of this thread to an endpoint. Thread-safe.
class PeerFinder {
 public:
  virtual ~PeerFinder() = default;
  // Null: there is no connection, at least now.
  virtual std::shared_ptr<Peer> Find(const std::string& endpoint) = 0;
  // Whether Find can give a peer on this thread. If not, Post runs a task on a thread where it can.
  virtual bool HasPeersHere() const { return true; }
  virtual void Post(std::function<void()> task) { task(); }
};

}  // namespace terrane::frames
