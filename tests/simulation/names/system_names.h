// The workload of SystemOptions::names. Two collections pass three names around, while proxies lose the metadata service and the
// chunks of one collection split and move. Written anew, because the product's has a thread: how IndexBackend tells the shards.
#pragma once

#include <cstdint>
#include <string>

#include "simulation/names/system_names_clients.h"
#include "simulation/names/system_names_ledger.h"
#include "simulation/system_operator.h"

namespace terrane::simulation {

// It begins when the shards are registered, and ends when its clients have stopped.
class NamesWorkload final : public OperatorTask {
 public:
  explicit NamesWorkload(SimulatedSystem* system);

  NamesLedger& ledger() { return ledger_; }
  const NamesClients& clients() const { return clients_; }

 private:
  void Body() override;
  uint32_t CreateCollection(const std::string& name, bool is_sharded);
  void Rename(uint32_t collection);
  void CutOffProxy();
  // Until all copies have the record, or a later one.
  void TellShards(const v1::Collection& record);

  NamesLedger ledger_;
  NamesClients clients_;
  std::string free_name_ = "db.z";
};

}  // namespace terrane::simulation
