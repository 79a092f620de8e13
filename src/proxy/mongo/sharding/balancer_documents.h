// The documents of config.settings and config.collections, and what a change of one means. Pure.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "proxy/mongo/bson.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::mongo {

inline constexpr char kBalancerSwitch[] = "balancer.enabled";
bool IsBalancerOn(const v1::ListSettingsResponse& settings);
int64_t UsualChunkMegabytes(const v1::ListSettingsResponse& settings);

Documents SettingDocuments(const v1::ListSettingsResponse& settings);
// Names and values. Only the first one can be refused by the metadata service.
using SettingChanges = std::vector<std::pair<std::string, std::string>>;
// `before` is empty for a new document. An error names the field that Terrane cannot obey.
absl::StatusOr<SettingChanges> ChangesOfSettings(std::string_view before, std::string_view after);

std::string CollectionDocument(const v1::Collection& record);
absl::StatusOr<v1::BalancingOptions> ChangesOfBalancing(std::string_view before, std::string_view after);

}  // namespace terrane::mongo
