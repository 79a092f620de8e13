terrane_library(mongo DEPS proxy
                HOT_FOLDERS . protocol read session write)
target_link_libraries(mongo PRIVATE PkgConfig::SNAPPY PkgConfig::ZLIB PkgConfig::ZSTD)
terrane_share_unit(. protocol session)
terrane_share_unit(read write)
terrane_share_unit(catalog sharding upkeep)
terrane_share_unit(monitoring rehearsal server users)
