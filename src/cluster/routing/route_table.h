// The current ChunkMap of a process. Readers never wait for writers.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "cluster/routing/chunk_map.h"
#include "cluster/routing/former_names.h"

namespace terrane::routing {

class RouteTable {
 public:
  RouteTable() : map_(std::make_shared<const ChunkMap>()) {}

  // Does not wait for a change that is being applied. Never null.
  std::shared_ptr<const ChunkMap> Get() const { return map_.load(std::memory_order_acquire); }

  // At least as new as the map.
  FormerNames& former_names() const { return former_names_; }

  // Only for listeners: what the event of the new map says. Null: nothing, or it came from an older service.
  const v1::RecentNameChanges* name_changes() const { return name_changes_; }

  // Both return whether something has changed. By then the new map is published and the listeners have been called.
  bool Apply(const v1::WatchEvent& event);
  bool Learn(const v1::Route& route);

  // Called after each change, on the thread that made it, one call at a time. The listener must not change the table.
  // Add listeners only when the process starts.
  void AddListener(std::function<void(const std::shared_ptr<const ChunkMap>&)> listener);

 private:
  bool Publish(std::shared_ptr<const ChunkMap> next);

  mutable FormerNames former_names_;
  std::mutex writing_;
  const v1::RecentNameChanges* name_changes_ = nullptr;
  std::vector<std::function<void(const std::shared_ptr<const ChunkMap>&)>> listeners_;
  std::atomic<std::shared_ptr<const ChunkMap>> map_;
};

}  // namespace terrane::routing
