// Proposes the indexes that would spare a query most of its work. Pure.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "terrane/v1/metadata_state.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::workload {

// None if the query reads little more than it needs, or if the indexes exist. `find` returns null for an unknown name.
std::vector<v1::IndexProposal> ProposeIndexes(const v1::QueryStatistics& query,
                                              const std::function<const v1::Collection*(std::string_view)>& find);

}  // namespace terrane::workload
