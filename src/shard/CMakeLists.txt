terrane_library(shard DEPS archive transfer replication health document pipeline planner routing)
