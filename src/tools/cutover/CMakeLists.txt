terrane_library(cutover DEPS relational importer pipeline access)
# libmariadb is loaded at run time (mariadb_library.h).
target_include_directories(cutover SYSTEM PRIVATE ${MARIADB_INCLUDE_DIRS})
target_link_libraries(cutover PRIVATE PkgConfig::XXHASH ${CMAKE_DL_LIBS})
terrane_share_unit(. mysql)
terrane_share_unit(mongodb mongodb/shadow)
