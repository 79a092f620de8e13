terrane_library(health DEPS rpc)
