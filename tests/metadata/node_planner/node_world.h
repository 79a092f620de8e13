// A model of nodes and groups in which the node planner acts. Nodes die, flap, lose their disks, are cut off, retire and are
// added. The model carries out each step as it is, without the checks of a real leader, and then checks its own rules. At the
// end the faults stop, and the planner has to come to rest with all copies that the nodes allow.
//
// With regions, whole regions are cut off too, and an operator shifts the leaders. Shards may have non-voters.
#pragma once

#include <cstdint>
#include <string>

namespace terrane::node_planner {

struct WorldResult {
  std::string failure;  // empty: all rules have held
  int nodes = 0;        // at the beginning
  int64_t steps = 0;
  bool has_ten_copies = false;  // at the end, a shard has had as many in four regions
};

// With `trace`, prints each event and step.
WorldResult RunWorld(uint64_t seed, bool with_regions, bool trace = false);

}  // namespace terrane::node_planner
