terrane_library(shard DEPS transfer replication document query search routing)
