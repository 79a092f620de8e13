// What `hello` says of this proxy and the others, and the drivers that wait for a change of it.
#pragma once

#include <map>
#include <string>
#include <thread>

#include "absl/functional/function_ref.h"
#include "common/base/mutex.h"
#include "net/frames/call.h"
#include "proxy/server/admin_calls.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::mongo {

enum class Pose { kMongos, kReplicaSet, kStandalone };

// Thread-safe.
class Topology {
 public:
  static constexpr std::chrono::milliseconds kBetweenHeartbeats{500};

  struct State {
    int64_t counter = 0;     // grows with each change
    v1::ReplicaSetView set;  // empty in the other poses
    bool stops = false;
    WallTime heard{0};        // when the metadata service has last confirmed `set`
    bool is_cut_off = false;  // from the cluster
    // Members that have dropped out of `set`, and until when `hello` still names them. A driver ends its requests to a
    // frozen server when its heartbeat times out. It sends none to a server that the set no longer names.
    std::map<std::string, MonotonicTime> named_until;

    // Empty: this proxy knows none. Without a majority, a member is a secondary, so that drivers send it their reads.
    std::string primary() const { return is_cut_off ? "" : set.primary(); }
  };

  // From now on, the proxy poses as a member of this replica set. Call it before the first request, and Stop later.
  void Join(proxy::AdminCalls* admin, const std::string& name, const std::string& address, const std::string& region);
  // The member leaves the set, and soon returns with this address.
  void Advertise(std::string address);
  // Drivers should ask again, although the state is the same.
  void NoteChange() {
    Change([](State&) {});
  }
  // Call it before the first request.
  void PoseAsStandalone() { pose_ = Pose::kStandalone; }
  // Until then, this proxy is the primary only if no other one can be.
  void DeclineUntil(MonotonicTime time);
  void SetCutOff(bool is_cut_off);
  // Blocks.
  void Stop();

  Pose pose() const { return pose_; }
  const std::string& set_name() const { return set_name_; }
  State Get();
  // Calls `done` when the counter is another one, or at Wake. A connection waits for one thing at a time.
  void Await(int32_t connection, int64_t counter, frames::Done done);
  void Wake(int32_t connection);
  // Returns whether the condition holds within this time. It is asked at each change, under a lock.
  bool BlockUntil(std::chrono::milliseconds limit, const std::function<bool(const State&)>& condition);

 private:
  void SendHeartbeats(proxy::AdminCalls* admin, const std::string& address);
  // Calls `change` under the lock, and then tells all who wait.
  void Change(absl::FunctionRef<void(State&)> change) ABSL_LOCKS_EXCLUDED(mutex_);

  Pose pose_ = Pose::kMongos;
  std::string set_name_;
  std::string region_;
  Mutex mutex_;
  ConditionVariable leaves_;
  ConditionVariable changed_;
  State state_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime declines_until_ ABSL_GUARDED_BY(mutex_){};
  std::string advertised_ ABSL_GUARDED_BY(mutex_);
  std::map<int32_t, frames::Done> waiting_ ABSL_GUARDED_BY(mutex_);
  std::thread heartbeats_;
};

}  // namespace terrane::mongo
