# Gives the target re2::re2. Include it before find_package(gRPC), which would otherwise ask pkg-config. On Debian 13 that
# takes minutes, because pkg-config walks every path among Abseil's libraries.
find_package(re2 QUIET CONFIG)
if(NOT TARGET re2::re2)
  find_library(RE2_LIBRARY re2 REQUIRED)
  find_path(RE2_INCLUDE re2/re2.h REQUIRED)
  add_library(re2::re2 UNKNOWN IMPORTED)
  set_target_properties(re2::re2 PROPERTIES IMPORTED_LOCATION ${RE2_LIBRARY} INTERFACE_INCLUDE_DIRECTORIES ${RE2_INCLUDE}
                                            INTERFACE_COMPILE_OPTIONS -pthread)
endif()
set(re2_FOUND TRUE)
