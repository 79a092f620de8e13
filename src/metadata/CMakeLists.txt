terrane_library(metadata DEPS access replication document query migration balancer node_planner)
