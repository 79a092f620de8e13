terrane_library(shard DEPS transfer replication health document query search routing)
