terrane_library(metadata DEPS access health replication document query routing migration balancer node_planner)
