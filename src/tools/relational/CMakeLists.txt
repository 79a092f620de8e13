terrane_library(relational DEPS common document)
# Used in .cc files only: users of this library see none of their headers.
target_link_libraries(relational PRIVATE PkgConfig::ZLIB PkgConfig::ZSTD PkgConfig::XXHASH)
