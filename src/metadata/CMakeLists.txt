terrane_library(metadata DEPS access health replication document query migration balancer node_planner)
