# Debian packages, made by `./dev package` with CPack.
set(CPACK_GENERATOR DEB)
set(CPACK_COMPONENTS_ALL terrane development)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_PACKAGE_CONTACT "Terrane maintainers <terrane@localhost>")
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_STRIP_FILES ON)
# With DESTDIR, install_services.cmake sees the prefix of the target machine.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)

set(CPACK_DEBIAN_TERRANE_PACKAGE_NAME terrane)
set(CPACK_DEBIAN_TERRANE_PACKAGE_SECTION database)
set(CPACK_COMPONENT_TERRANE_DESCRIPTION "Sharded document database
Chunks of data move between shards while applications read and write them.
This package has the servers and the command line.")
set(CPACK_DEBIAN_TERRANE_PACKAGE_SHLIBDEPS ON)
string(REGEX MATCH "^[0-9]+" icu_major ${ICU_VERSION})
set(CPACK_DEBIAN_TERRANE_PACKAGE_DEPENDS "adduser, ca-certificates, libcurl4, libicu${icu_major}, libmariadb3, libmongoc-1.0-0, libpcre2-8-0, librdkafka1, tzdata")
set(CPACK_DEBIAN_TERRANE_PACKAGE_SUGGESTS bash-completion)
set(scripts ${CMAKE_CURRENT_SOURCE_DIR}/debian)
set(CPACK_DEBIAN_TERRANE_PACKAGE_CONTROL_EXTRA ${scripts}/conffiles ${scripts}/postinst ${scripts}/prerm ${scripts}/postrm)
set(CPACK_DEBIAN_TERRANE_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libterrane-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "C++ client of the Terrane database
Headers, a static library, a CMake package (find_package(Terrane) gives
Terrane::client) and the protos, from which clients in other languages are
generated.")
# gRPC's CMake package refuses to load without the programs of protobuf-compiler-grpc. The headers that protoc wrote
# compile only with the same release of protobuf.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "libabsl-dev, libbson-dev, libgrpc++-dev, libprotobuf-dev (>= 3.21), libprotobuf-dev (<< 3.22), libre2-dev, libssl-dev, libxxhash-dev, protobuf-compiler-grpc")
include(CPack)
