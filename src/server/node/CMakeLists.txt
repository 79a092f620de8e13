terrane_library(node DEPS metadata shard proxy client local_cluster)
