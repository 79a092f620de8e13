terrane_library(shard DEPS archive transfer replication health document query search routing)
