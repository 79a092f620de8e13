terrane_library(balancer DEPS common)
