terrane_library(importer DEPS client formats)
# libmongoc is loaded at run time (mongoc_library.h).
target_include_directories(importer SYSTEM PRIVATE ${MONGOC_INCLUDE_DIRS})
target_link_libraries(importer PRIVATE PkgConfig::BSON ${CMAKE_DL_LIBS})
