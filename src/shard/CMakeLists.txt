terrane_library(shard DEPS archive transfer replication health document pipeline planner routing
                HOT_FOLDERS . history jobs read state transaction write)
terrane_share_unit(. read write)
terrane_share_unit(history transaction)
terrane_share_unit(adapters backup)
