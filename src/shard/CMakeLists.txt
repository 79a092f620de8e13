terrane_library(shard DEPS archive transfer replication health document pipeline planner routing
                HOT . history jobs read state transaction write)
