// The cluster to which a proxy belongs: the one that it is told, or else the first one that it meets.
//
// The proxy names it in its calls, and the servers of other clusters refuse them. Another cluster can come to have a known
// address, and its collections, copies and tokens have the same small numbers.
#pragma once

#include <atomic>
#include <filesystem>
#include <mutex>
#include <string_view>

#include "absl/status/status.h"
#include "common/runtime/cluster_name.h"

namespace terrane::proxy {

// Thread-safe.
class OwnCluster {
 public:
  // `told` may be empty; otherwise it overrides what the proxy remembers. `directory` keeps the cluster for later starts, and
  // may be empty too.
  OwnCluster(std::string_view told, const std::filesystem::path& directory);

  // Empty: it has met none yet.
  std::string_view Get() const { return name_.Get(); }

  // A metadata service has named its cluster. After an error, the caller must not use its routes. The first success writes
  // the file durably; an error of the file is logged. An empty name, as from an older service, passes.
  absl::Status Meet(std::string_view cluster);

  // For routes that name all shards or a new one, after Meet. kUnavailable: they have no shard, although the proxy has seen one, also before its
  // start. Such a service has lost its data, and with it the users.
  absl::Status CheckSnapshot(bool has_shards);

  // Returns `status`, or an error with the way out if it is the refusal of another cluster.
  absl::Status Explain(const absl::Status& status);
  // That error or the one of a service without data, if the proxy has not got routes since. Else OK.
  absl::Status LastRefusal() const;

 private:
  void Remember() const;
  absl::Status Refusal() const;

  const std::filesystem::path file_;
  const bool is_told_;
  ClusterName name_;
  std::once_flag remembered_;
  std::atomic<bool> is_refused_{false};
  std::atomic<bool> had_shards_{false};
  std::atomic<bool> is_blank_{false};
};

}  // namespace terrane::proxy
