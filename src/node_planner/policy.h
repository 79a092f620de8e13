// What the settings of the cluster (docs/reference/configuration.md) ask of the node planner.
#pragma once

#include <chrono>

namespace terrane::node_planner {

inline constexpr char kAutomaticSetting[] = "nodes.automatic";
inline constexpr char kReplaceAfterSetting[] = "nodes.replace_after_seconds";
inline constexpr char kSparesSetting[] = "nodes.spares";

struct Policy {
  bool automatic = false;  // false: it works only for nodes that retire or are held
  std::chrono::seconds replace_after{300};
  int spares = 0;  // that do not become new shards
  int copies = 3;
};

}  // namespace terrane::node_planner
