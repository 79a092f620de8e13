terrane_library(backup DEPS client streams)
# libcurl is loaded at run time (curl_library.h).
target_include_directories(backup SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
target_link_libraries(backup PRIVATE ${CMAKE_DL_LIBS})
