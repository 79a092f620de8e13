terrane_library(access DEPS pipeline workload rpc PkgConfig::IDN)
