// A model of nodes and groups in which the node planner acts. Nodes die, flap, lose their disks, are cut off, retire and are
// added. The model carries out each step as it is, without the checks of a real leader, and then checks its own rules. At the
// end the faults stop, and the planner has to come to rest with all copies that the nodes allow.
#pragma once

#include <cstdint>
#include <string>

namespace terrane::node_planner {

struct WorldResult {
  std::string failure;  // empty: all rules have held
  int nodes = 0;        // at the beginning
  int64_t steps = 0;
};

// With `trace`, prints each event and step.
WorldResult RunWorld(uint64_t seed, bool trace = false);

}  // namespace terrane::node_planner
