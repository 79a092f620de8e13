#include "server/node/role_services.h"

#include "terrane/v1/access.stubs.h"
#include "terrane/v1/backup.stubs.h"
#include "terrane/v1/backup_jobs.stubs.h"
#include "terrane/v1/changes.stubs.h"
#include "terrane/v1/cluster.stubs.h"
#include "terrane/v1/disasters.stubs.h"
#include "terrane/v1/jobs.stubs.h"
#include "terrane/v1/metadata.stubs.h"
#include "terrane/v1/node_links.stubs.h"
#include "terrane/v1/nodes.stubs.h"
#include "terrane/v1/placement.stubs.h"
#include "terrane/v1/shard.stubs.h"
#include "terrane/v1/workload.stubs.h"

namespace terrane::node {

std::vector<rpc::RoleService> ServicesOfRoles() {
  using rpc::RoleService;
  return {
      // Of a shard.
      RoleService::Of<v1::ShardAdmin>(),
      RoleService::Of<v1::ShardBackup>(),
      RoleService::Of<v1::ShardBackupJobs>(),
      RoleService::Of<v1::ShardChanges>(),
      RoleService::Of<v1::ShardDocuments>(),
      RoleService::Of<v1::ShardEpochs>(),
      RoleService::Of<v1::ShardExport>(),
      RoleService::Of<v1::ShardFiles>(),
      RoleService::Of<v1::ShardLeases>(),
      RoleService::Of<v1::ShardMove>(),
      RoleService::Of<v1::ShardTransactions>(),
      // Of the metadata service.
      RoleService::Of<v1::ChangeSources>(),
      RoleService::Of<v1::Metadata>(),
      RoleService::Of<v1::MetadataCopies>(),
      RoleService::Of<v1::NodeHeartbeats>(),
      RoleService::Of<v1::WorkloadReports>(),
      // Its admin services, which the proxy has too.
      RoleService::Of<v1::Backups>(/*has_front=*/false),
      RoleService::Of<v1::Cluster>(/*has_front=*/false),
      RoleService::Of<v1::Collections>(/*has_front=*/false),
      RoleService::Of<v1::Jobs>(/*has_front=*/false),
      RoleService::Of<v1::Losses>(/*has_front=*/false),
      RoleService::Of<v1::Nodes>(/*has_front=*/false),
      RoleService::Of<v1::Placement>(/*has_front=*/false),
      RoleService::Of<v1::Users>(/*has_front=*/false),
      RoleService::Of<v1::Workload>(/*has_front=*/false),
  };
}

}  // namespace terrane::node
