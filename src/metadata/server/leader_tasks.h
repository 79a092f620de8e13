// Starts and stops what runs only on the leader: the coordinator of moves and the backend of collections. Tells them
// when their records change.
#pragma once

#include "metadata/catalog/collection_backend.h"
#include "metadata/node.h"
#include "metadata/old_disk.h"
#include "metadata/rebuild/epoch_watch.h"
#include "metadata/server/metadata_service.h"
#include "migration/coordinator.h"

namespace terrane::metadata {

class LeaderTasks : public StateListener {
 public:
  // All must outlive this object. `cluster` is the id for a new cluster; empty: a random one.
  LeaderTasks(Node* node, migration::Coordinator* coordinator, CollectionBackend* backend, MetadataService* service,
              std::string cluster, OldDiskCheck* old_disk = nullptr, EpochWatch* epochs = nullptr)
      : node_(*node),
        coordinator_(*coordinator),
        backend_(*backend),
        service_(*service),
        cluster_(std::move(cluster)),
        old_disk_(old_disk),
        epochs_(epochs) {}

  void OnApplied(const std::vector<Applied>& applied) override;
  void OnLeaderStart(Term term) override;
  void OnLeaderStop(Term term) override;

 private:
  // Proposes the first commands of a new cluster.
  void BeginCluster(Term term);
  void NameCluster(Term term);

  Node& node_;
  migration::Coordinator& coordinator_;
  CollectionBackend& backend_;
  MetadataService& service_;
  const std::string cluster_;
  OldDiskCheck* const old_disk_;  // this field and the next may be null
  EpochWatch* const epochs_;
  std::optional<Term> term_;  // in which this node leads
};

}  // namespace terrane::metadata
