terrane_library(access DEPS query workload rpc PkgConfig::IDN)
