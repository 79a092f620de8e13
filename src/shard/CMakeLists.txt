terrane_library(shard DEPS archive transfer replication health document pipeline planner routing
                HOT_FOLDERS . history jobs read state transaction write)
