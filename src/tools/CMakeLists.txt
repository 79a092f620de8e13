terrane_library(tools DEPS access backup cutover geo health importer local_cluster streams version)
target_link_libraries(tools PRIVATE PkgConfig::ZLIB)
terrane_program(terrane SOURCES mains/terrane.cc DEPS tools)
