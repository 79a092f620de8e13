terrane_library(replication DEPS common raft proto rpc HOT)
target_compile_definitions(replication PRIVATE TERRANE_VERSION="${PROJECT_VERSION}")
terrane_share_unit(. replica)
