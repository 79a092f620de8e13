#include "client/index_builds.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "common/base/polling.h"
#include "common/base/status.h"

namespace terrane::client {

absl::StatusOr<std::vector<v1::Index>> AwaitIndexBuilds(Client& client, const std::string& collection,
                                                        const CallOptions& call, const BuildWatcher& watcher) {
  const auto began = std::chrono::steady_clock::now();
  v1::ListIndexesResponse list;
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(list, client.ListIndexes(collection, call));
    const auto building = std::ranges::find_if(
        list.indexes(), [](const v1::IndexInfo& info) { return info.index().state() == v1::Index::BUILDING; });
    if (building == list.indexes().end()) break;
    if (watcher) TERRANE_RETURN_IF_ERROR(watcher(*building));
    std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
  }
  std::vector<v1::Index> failed;
  for (const v1::IndexInfo& info : list.indexes()) {
    if (info.index().state() == v1::Index::FAILED) failed.push_back(info.index());
  }
  return failed;
}

absl::Status BuildPlainIndexes(Client& client, const std::string& collection, const std::vector<std::string>& keys,
                               const BuildWatcher& watcher) {
  for (const std::string& key : keys) {
    v1::CreateIndexRequest request;
    request.set_collection(collection);
    request.mutable_index()->set_key(key);
    TERRANE_RETURN_IF_ERROR(client.CreateIndex(std::move(request)).status());
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Index> failed, AwaitIndexBuilds(client, collection, {}, watcher));
  if (failed.empty()) return absl::OkStatus();
  return FailedPrecondition("the index ", failed[0].name(), " of ", collection, " has failed: ", failed[0].problem());
}

}  // namespace terrane::client
