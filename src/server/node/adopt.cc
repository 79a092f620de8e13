#include "server/node/adopt.h"

#include "common/base/status.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/cluster_file.h"

namespace terrane::node {

using local_cluster::ClusterFile;
using local_cluster::ClusterProcess;
using local_cluster::Role;

absl::StatusOr<std::optional<NodeFile>> AdoptLocalCluster(const std::filesystem::path& directory) {
  const absl::StatusOr<ClusterFile> cluster = ClusterFile::Load(directory);
  if (absl::IsNotFound(cluster.status())) return std::nullopt;
  TERRANE_RETURN_IF_ERROR(cluster.status());
  const std::string again = StrCat("terrane cluster start --dir ", directory.native());
  NodeFile file;
  file.cluster = cluster->cluster;
  int metadata = 0;
  int replicas = 0;
  for (const ClusterProcess& process : cluster->processes) {
    if (local_cluster::State(process.process) != local_cluster::ProcessState::kStopped) {
      return FailedPrecondition("the cluster in ", directory.native(), " is running: terrane cluster stop --dir ",
                                directory.native());
    }
    if (process.role == Role::kMetadata) {
      ++metadata;
      file.metadata_folder = process.name;
    } else if (process.role == Role::kShard) {
      ++replicas;
      file.shard = process.shard;
      file.shard_folder = process.name;
    }
  }
  if (metadata != 1 || replicas != 1) {
    return FailedPrecondition(directory.native(), " contains a cluster of ", metadata, " metadata nodes and ", replicas,
                              " replicas of shards. One process serves one of each. Start it with: ", again);
  }
  return file;
}

}  // namespace terrane::node
