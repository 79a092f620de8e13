terrane_library(tools DEPS access cutover local_cluster document formats version)
# libmongoc and libcurl are loaded at run time (mongoc_library.h, curl_library.h).
target_include_directories(tools SYSTEM PRIVATE ${MONGOC_INCLUDE_DIRS} ${CURL_INCLUDE_DIRS})
target_link_libraries(tools PRIVATE PkgConfig::BSON ${CMAKE_DL_LIBS})
terrane_program(terrane SOURCES mains/terrane.cc DEPS tools)
# librdkafka is loaded at run time too (kafka_library.h).
target_include_directories(tools SYSTEM PRIVATE ${RDKAFKA_INCLUDE_DIRS})
target_link_libraries(tools PRIVATE PkgConfig::RE2)
