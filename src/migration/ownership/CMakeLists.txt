terrane_library(ownership DEPS rpc storage HOT)
