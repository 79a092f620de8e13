terrane_library(archive DEPS document proto OpenSSL::Crypto)
# libcurl is loaded at run time (curl_library.h).
target_include_directories(archive SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
target_link_libraries(archive PRIVATE ${CMAKE_DL_LIBS} PkgConfig::ZSTD)
