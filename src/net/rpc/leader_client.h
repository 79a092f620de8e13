// Calls a replicated service of which only the leader answers (terrane-meta). Follows the NOT_LEADER hints, tries the
// other endpoints, pauses with jitter between attempts, and gives up at the deadline. Includes gRPC, so include it in
// .cc files only.
//
//
//   absl::Status status = client.Call(deadline, [&](auto& channel, grpc::ClientContext* context) {
//     return v1::Metadata::NewStub(channel)->GetRoutes(context, request, &response);
//   });
#pragma once

#include <grpcpp/grpcpp.h>

#include <condition_variable>
#include <functional>
#include <mutex>

#include "net/rpc/channel.h"
#include "net/rpc/leader_tracker.h"
#include "net/rpc/retry_policy.h"
#include "net/rpc/unary.h"

namespace terrane::rpc {

// Thread-safe. Blocks its callers, so do not use it in callbacks.
class LeaderClient {
 public:
  // `pool` must outlive this object. `service` is for messages: "the metadata service at host:port: no answer in time".
  // `shard` is as in ChannelOptions.
  LeaderClient(ChannelPool* pool, std::vector<std::string> endpoints, std::string service = "the metadata service",
               std::string shard = "")
      : pool_(pool), service_(std::move(service)), shard_(std::move(shard)), tracker_(std::move(endpoints)) {}

  using Attempt = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext*)>;

  // Repeats `attempt` while it fails with UNAVAILABLE or does not answer within `attempt_timeout`. So it must be safe
  // to repeat: a read, or a request that carries an id. If it is not `repeatable`, it is repeated only if it had no
  // effect: after NOT_LEADER, and for a few seconds if no connection could be made. Each attempt gets a context with
  // its own deadline. Other errors are returned at once, and the last error after the deadline.
  absl::Status Call(MonotonicTime deadline, const Attempt& attempt,
                    std::chrono::milliseconds attempt_timeout = std::chrono::seconds(1), bool repeatable = true);

  // From now on, Call returns soon, and so do running calls: with an answer that has arrived, or else with UNAVAILABLE.
  // The reason is OUTCOME_UNKNOWN if a request that may have an effect was sent.
  void Cancel();

  // Another endpoint leads. The repeatable calls that wait for this one are sent there.
  void GiveUpOn(std::string_view endpoint);

  LeaderTracker& tracker() { return tracker_; }
  ChannelPool* pool() { return pool_; }

 private:
  // One attempt. kUnavailable also if there is no connection soon. It may be ready for the next attempt.
  absl::Status Try(const Attempt& attempt, const std::string& endpoint, MonotonicTime deadline, bool repeatable,
                   bool* cancelled);
  // Returns false if cancelled.
  bool Pause(std::chrono::nanoseconds pause);

  ChannelPool* const pool_;
  const std::string service_;
  const std::string shard_;
  LeaderTracker tracker_;
  std::mutex mutex_;
  std::condition_variable wake_;
  bool cancelled_ = false;
  struct Running {
    grpc::ClientContext context;
    std::string_view endpoint;
    bool repeatable = false;
    bool given_up = false;
  };
  std::vector<Running*> running_;
};

}  // namespace terrane::rpc
