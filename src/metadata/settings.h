// The settings of a cluster and their allowed values (docs/reference/settings.md). Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "metadata/node_planner/policy.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

// Checks a setting. An empty value restores the default and is always allowed. kInvalidArgument: there is no such
// setting (the message lists them), or the value is not allowed.
absl::Status CheckSetting(const std::string& name, const std::string& value);

// Checks `others` of a request. Only the settings drivers.* can change together, and those of balancer.*.
absl::Status CheckOtherSettings(const v1::SetSettingRequest& request);

// All settings by name; those for tests only if they are among `set`, which holds the values that were set.
std::vector<v1::SettingInfo> DescribeSettings(const std::map<std::string, std::string, std::less<>>& set);

// For a value that CheckSetting has accepted. kInvalidArgument: with the present policy, a shard would have too many replicas.
absl::Status CheckMostCopies(const std::string& name, const std::string& value, const node_planner::Policy& present);

}  // namespace terrane::metadata
