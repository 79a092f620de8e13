// The store of a simulated shard replica.
#pragma once

#include <memory>
#include <utility>

#include "simulation/system_world.h"
#include "support/memory_store.h"

namespace terrane::simulation {

// Keeps segment files for ever: a replica that lags behind asks its peers for them, however late (trap T60). Now and then
// a document is not in memory.
class SimulatedStore final : public storage::MemoryStore {
 public:
  SimulatedStore(World* world, storage::MemoryStoreOptions options) : MemoryStore(std::move(options)), world_(*world) {}

  using MemoryStore::RemoveSegmentFiles;
  void RemoveSegmentFiles(CopyId) override {}

  using MemoryStore::View;
  std::shared_ptr<const storage::ReadView> View(storage::CopyReferences references, storage::Reach reach) override;

 private:
  World& world_;
};

}  // namespace terrane::simulation
