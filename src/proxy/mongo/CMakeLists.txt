terrane_library(mongo DEPS proxy)
target_link_libraries(mongo PRIVATE PkgConfig::SNAPPY PkgConfig::ZLIB PkgConfig::ZSTD)
