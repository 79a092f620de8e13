terrane_library(formats DEPS common document HOT)
# Used in .cc files only: users of this library see none of their headers.
target_link_libraries(formats PRIVATE PkgConfig::SIMDJSON PkgConfig::ZLIB PkgConfig::ZSTD)
