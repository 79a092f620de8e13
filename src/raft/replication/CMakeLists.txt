terrane_library(replication DEPS common raft proto rpc)
target_compile_definitions(replication PRIVATE TERRANE_VERSION="${PROJECT_VERSION}")
