terrane_library(client DEPS document rpc HOT)
