terrane_library(routing DEPS common document proto HOT)
target_link_libraries(routing PRIVATE PkgConfig::XXHASH)
