terrane_library(metadata DEPS access health replication document pipeline routing migration balancer node_planner)
