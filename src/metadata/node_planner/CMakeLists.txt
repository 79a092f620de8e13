terrane_library(node_planner DEPS common)
