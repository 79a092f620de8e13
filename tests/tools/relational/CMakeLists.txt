terrane_test(relational_test DEPS relational PkgConfig::ZLIB)
