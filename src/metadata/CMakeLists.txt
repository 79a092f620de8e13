terrane_library(metadata DEPS access replication document migration balancer)
