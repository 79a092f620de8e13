// The proxies that are connected to this node. Kept in memory: they connect to a new leader within a moment.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

// Thread-safe.
class ProxyRegistry {
 public:
  // `watcher` and `revision` are those of the proxy's request for routes.
  void Add(const void* stream, v1::ProxyInfo proxy, std::string watcher, uint64_t revision) {
    MutexLock lock(mutex_);
    proxies_[stream] = {std::move(proxy), std::move(watcher), revision};
  }
  void Remove(const void* stream) {
    MutexLock lock(mutex_);
    proxies_.erase(stream);
    changed_.notify_all();
  }
  void Confirm(const v1::ConfirmRoutesRequest& request, MonotonicTime now);
  // Whether a proxy has said of this revision that its switch would abort open transactions.
  bool HasTransactionsAt(uint64_t revision) const {
    MutexLock lock(mutex_);
    return with_transactions_ >= revision;
  }
  // When a cursor has last read the old documents of a resharded collection. nullopt: no proxy has told of one.
  std::optional<MonotonicTime> LastOldRead(uint32_t collection) const;
  // Blocks until all connected proxies know the change of collections that has this revision, at most for `patience`.
  // Returns the endpoints of those that may not know it.
  std::vector<std::string> AwaitConfirmations(uint64_t revision, std::chrono::nanoseconds patience);
  // Sorted by endpoint.
  std::vector<v1::ProxyInfo> List() const;

 private:
  struct Proxy {
    v1::ProxyInfo info;
    std::string watcher;    // empty: an older proxy, which confirms nothing
    uint64_t revision = 0;  // the proxy knows at least this one
  };
  mutable Mutex mutex_;
  ConditionVariable changed_;
  std::map<const void*, Proxy> proxies_ ABSL_GUARDED_BY(mutex_);  // by their stream of routes
  uint64_t with_transactions_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint32_t, MonotonicTime> old_reads_ ABSL_GUARDED_BY(mutex_);
};

// What a proxy says about itself in its request for routes. `peer` is the address from which it is connected, as gRPC
// writes it; it replaces the host of a proxy that listens on all interfaces.
v1::ProxyInfo DescribeProxy(const std::string& endpoint, uint32_t feature_level, const std::string& peer,
                            uint32_t icu = 0);

}  // namespace terrane::metadata
