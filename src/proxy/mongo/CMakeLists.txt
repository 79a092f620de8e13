terrane_library(mongo DEPS proxy
                HOT_FOLDERS . protocol read session write)
target_link_libraries(mongo PRIVATE PkgConfig::SNAPPY PkgConfig::ZLIB PkgConfig::ZSTD)
