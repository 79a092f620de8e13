// The workload of SystemOptions::unique. Either a collection that is sharded by `k` gets a unique index, or an unsharded one with
// that index is spread. Written anew, because the product's has a thread: what GlobalIndexLoop does. The proxies' work is real.
#pragma once

#include <optional>

#include "simulation/system_operator.h"
#include "simulation/transactions/system_unique_clients.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::simulation {

// It begins when the shards are registered, and ends with the last checks, after the clients have stopped.
class UniqueWorkload final : public OperatorTask {
 public:
  explicit UniqueWorkload(SimulatedSystem* system);

  UniqueLedger& ledger() { return ledger_; }
  const UniqueClients& clients() const { return clients_; }
  bool HasGlobalIndex() const { return ledger_.IsEnforced() && global().stage() == v1::GlobalIndex::READY; }
  // The hidden collection. 0: its chunks cannot move yet.
  uint32_t MovableEntries() const { return global().stage() >= v1::GlobalIndex::ANNOUNCED ? global().entries() : 0; }

 private:
  void Body() override;
  void CreateCollection(bool is_sharded);
  // False: there are duplicates, and the index is dropped.
  bool BuildIndex();
  bool MakeGlobal();
  void Advance(v1::GlobalIndex::Stage to);
  // Until all copies have the schema. Returns the command that ends the build, if they have also built the index.
  std::optional<v1::MetadataCommand> TellShards(uint32_t collection);
  void EndBuild(uint32_t collection);
  // Returns `found` and `duplicates` of all steps.
  v1::EntryReport RunPass(v1::EntryWork::Kind kind);
  void Judge();

  const v1::GlobalIndex& global() const { return ledger_.index().global(); }
  metadata::State::CollectionEntry Read(uint32_t collection) const;

  UniqueLedger ledger_;
  UniqueClients clients_;
};

}  // namespace terrane::simulation
