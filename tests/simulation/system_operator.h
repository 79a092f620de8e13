// A workload that changes the catalog by itself, as the backends of the metadata service do with their threads.
#pragma once

#include <string>

#include "metadata/state/state.h"
#include "migration/steps.h"
#include "simulation/system_task.h"

namespace terrane::simulation {

struct SimulatedSystem;

class OperatorTask : public BlockingTask {
 protected:
  explicit OperatorTask(SimulatedSystem* system);

  v1::CommandResult Command(const v1::MetadataCommand& command);
  absl::StatusOr<migration::StepAnswer> SendStep(const std::string& shard, const migration::StepRequest& step);
  // As the leader has it, when it has this record or a later one.
  metadata::State::CollectionEntry AwaitEntry(const v1::Collection& record);
  // Of a new collection, which is then ready.
  void CreateChunks(const metadata::State::CollectionEntry& entry);
  void AwaitLastLevelOnShards();
  // False: the run is over.
  bool Rest(Time most);

  SimulatedSystem& system_;
  World& world_;
};

}  // namespace terrane::simulation
