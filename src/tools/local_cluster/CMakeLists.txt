terrane_library(local_cluster DEPS client)
