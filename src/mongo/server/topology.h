// What `hello` says of this proxy and the others, and the drivers that wait for a change of it.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <thread>

#include "frames/call.h"
#include "proxy/server/admin_calls.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::mongo {

// Thread-safe.
class Topology {
 public:
  struct State {
    int64_t counter = 0;     // grows with each change
    v1::ReplicaSetView set;  // without hosts: the proxy poses as a mongos
    bool stops = false;
    bool is_cut_off = false;  // from the cluster
  };

  // From now on, the proxy poses as a member of this replica set. Call it before the first request, and Stop later.
  void Join(proxy::AdminCalls* admin, const std::string& name, const std::string& address);
  void SetCutOff(bool is_cut_off);
  // Blocks.
  void Stop();

  const std::string& set_name() const { return set_name_; }
  State Get();
  // Calls `done` when the counter is another one, or at Wake. A connection waits for one thing at a time.
  void Await(int32_t connection, int64_t counter, frames::Done done);
  void Wake(int32_t connection);

 private:
  void SendHeartbeats(proxy::AdminCalls* admin, const std::string& address);
  void Changed(std::unique_lock<std::mutex> lock);

  std::string set_name_;
  std::mutex mutex_;
  std::condition_variable stopped_;
  State state_;
  std::map<int32_t, frames::Done> waiting_;
  std::thread heartbeats_;
};

}  // namespace terrane::mongo
