#include "proxy/server/own_cluster.h"

#include <string>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "common/limits/blank_service.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "net/rpc/peer_gate.h"

namespace terrane::proxy {
namespace {

constexpr char kClusterWithShards[] = "cluster-with-shards";

std::string ClusterInFile(const std::filesystem::path& file) {
  std::string cluster = file.empty() ? "" : ReadWholeFile(file).value_or("");
  absl::StripAsciiWhitespace(&cluster);
  return cluster;
}

}  // namespace

OwnCluster::OwnCluster(std::string_view told, const std::filesystem::path& directory)
    : file_(directory.empty() ? directory : directory / "cluster"), is_told_(!told.empty()) {
  name_.Learn(is_told_ ? std::string(told) : ClusterInFile(file_));
  had_shards_ = !file_.empty() && !Get().empty() && ClusterInFile(directory / kClusterWithShards) == Get();
}

absl::Status OwnCluster::Meet(std::string_view cluster) {
  if (cluster.empty()) return absl::OkStatus();
  name_.Learn(cluster);
  if (cluster != Get()) return rpc::OtherCluster();
  is_refused_ = false;
  std::call_once(remembered_, [this] { Remember(); });
  return absl::OkStatus();
}

absl::Status OwnCluster::CheckSnapshot(bool has_shards) {
  is_blank_ = !has_shards && had_shards_;
  if (is_blank_) return Unavailable(kServiceIsBlank);
  // Without the file, the shards still tell the service within a second.
  if (has_shards && !file_.empty() && !had_shards_.exchange(true))
    WriteFileAtomically(file_.parent_path() / kClusterWithShards, StrCat(Get(), "\n")).IgnoreError();
  return absl::OkStatus();
}

void OwnCluster::Remember() const {
  if (file_.empty() || ClusterInFile(file_) == Get()) return;
  if (const absl::Status status = WriteFileDurably(file_, StrCat(Get(), "\n")); !status.ok())
    LogWarn("proxy", "cannot remember its cluster for the next start", {{"status", status}});
}

absl::Status OwnCluster::Explain(const absl::Status& status) {
  if (!status.ok()) is_blank_ = MessageOf(status).contains(kServiceIsBlank);
  if (!rpc::IsOtherCluster(status)) return status;
  is_refused_ = true;
  return Refusal();
}

absl::Status OwnCluster::LastRefusal() const {
  return is_refused_ ? Refusal() : is_blank_ ? Unavailable(kServiceIsBlank) : absl::OkStatus();
}

absl::Status OwnCluster::Refusal() const {
  return Unavailable("another cluster has an address of the metadata service. This proxy belongs to cluster ", Get(),
                     is_told_
                         ? ""
                         : ", the first one that it has met. To use the other one, stop the proxy, delete the file "
                           "`cluster` in its directory, and start it again");
}

}  // namespace terrane::proxy
