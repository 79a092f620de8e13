terrane_library(access DEPS document rpc PkgConfig::IDN)
