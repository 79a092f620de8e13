// nodes_simulate [--seeds N | --seed N] [--regions]: the node planner in the model of node_world.h. One seed is shown step by
// step.
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <string_view>

#include "metadata/node_planner/node_world.h"

int main(int argc, char** argv) {
  const bool with_regions = std::string_view(argv[argc - 1]) == "--regions";
  if (with_regions) --argc;
  const std::string_view option = argc == 3 ? argv[1] : "";
  const uint64_t number = argc == 3 ? std::strtoull(argv[2], nullptr, 10) : 10'000;
  if ((argc != 1 && option != "--seed" && option != "--seeds") || number == 0) {
    std::cerr << "usage: nodes_simulate [--seeds N | --seed N] [--regions]\n";
    return 2;
  }
  const bool only_one = option == "--seed";
  int most_nodes = 0;
  int64_t steps = 0;
  int with_ten_copies = 0;
  for (uint64_t seed = only_one ? number : 1; seed <= number; ++seed) {
    const auto result = terrane::node_planner::RunWorld(seed, with_regions, /*trace=*/only_one);
    if (!result.failure.empty()) {
      std::cout << "FAILED: seed " << seed << ", " << result.nodes << " nodes, " << result.failure << "\n";
      return 1;
    }
    most_nodes = std::max(most_nodes, result.nodes);
    steps += result.steps;
    with_ten_copies += result.has_ten_copies ? 1 : 0;
  }
  std::cout << "all rules have held: " << (only_one ? 1 : number) << " seeds, up to " << most_nodes << " nodes, "
            << steps << " steps";
  if (with_regions) std::cout << "; " << with_ten_copies << " end with ten copies in four regions";
  std::cout << "\n";
  return 0;
}
