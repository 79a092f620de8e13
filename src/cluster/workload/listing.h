// The answers of the service Workload. Pure.
#pragma once

#include <functional>
#include <string_view>

#include "absl/status/statusor.h"
#include "cluster/workload/reports.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::workload {

// `scope` is a collection, a database, or empty.
bool IsInScope(std::string_view collection, std::string_view scope);

// Without what the next two add.
absl::StatusOr<v1::ListQueriesResponse> ListQueries(const ClusterTally& sum, const v1::ListQueriesRequest& request);
// `find` returns null for an unknown name.
void AddProposals(v1::ListQueriesResponse* list, const std::function<const v1::Collection*(std::string_view)>& find);
void AddUnused(const ClusterTally& sum, const v1::Collection& collection, v1::ListQueriesResponse* list);

v1::ListIndexUsesResponse ListIndexUses(const ClusterTally& sum, uint32_t collection);
v1::GetLoadResponse ListLoad(const ClusterTally& sum, WallTime now);

}  // namespace terrane::workload
