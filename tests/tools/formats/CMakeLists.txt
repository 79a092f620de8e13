terrane_test(formats_test DEPS formats PkgConfig::ZLIB PkgConfig::ZSTD)
