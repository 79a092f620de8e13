terrane_library(raft DEPS common HOT)
