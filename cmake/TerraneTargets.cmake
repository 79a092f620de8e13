# The one-way arrows of docs/internals/architecture.md, enforced by the build.
#
# Each folder of src with a CMakeLists.txt is one static library. Its headers are reachable only through a directory of
# links to its own files. So `#include "shard/core.h"` compiles only in a target that depends on the library `shard`,
# directly or through a library that does. Headers of RocksDB are shadowed for all targets that may not see them.

set(TERRANE_INCLUDE_ROOT ${CMAKE_BINARY_DIR}/include)
set(TERRANE_FORBIDDEN_ROOT ${CMAKE_BINARY_DIR}/forbidden)
file(REMOVE_RECURSE ${TERRANE_INCLUDE_ROOT})

# Shadows of rocksdb/*.h that refuse to compile.
file(GLOB TERRANE_ROCKSDB_HEADERS RELATIVE /usr/include /usr/include/rocksdb/*.h /usr/include/rocksdb/utilities/*.h)
foreach(header ${TERRANE_ROCKSDB_HEADERS})
  file(CONFIGURE OUTPUT ${TERRANE_FORBIDDEN_ROOT}/${header}
       CONTENT "#error \"only src/storage may include rocksdb/ (docs/internals/architecture.md)\"\n")
endforeach()

# terrane_own_entries(result)
# The files and subfolders of the current folder, without the subfolders that are libraries of their own.
function(terrane_own_entries result)
  file(GLOB entries CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*)
  file(GLOB libraries ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
  list(TRANSFORM libraries REPLACE "/CMakeLists.txt$" "")
  list(REMOVE_ITEM entries "" ${libraries})
  set(${result} ${entries} PARENT_SCOPE)
endfunction()

# terrane_publish_headers(target)
# Lets the target and its users include the headers of the current folder, by their paths below src.
function(terrane_publish_headers name)
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/src ${CMAKE_CURRENT_SOURCE_DIR})
  set(links ${TERRANE_INCLUDE_ROOT}/${name}/${folder})
  file(MAKE_DIRECTORY ${links})
  terrane_own_entries(entries)
  foreach(entry ${entries})
    if(IS_DIRECTORY ${entry} OR entry MATCHES "\\.h$")
      cmake_path(GET entry FILENAME link)
      file(CREATE_LINK ${entry} ${links}/${link} SYMBOLIC)
    endif()
  endforeach()
  target_include_directories(${name} PUBLIC ${TERRANE_INCLUDE_ROOT}/${name})
endfunction()

# terrane_library(name DEPS targets... [SOURCES generated...] [HOT folders...] [ROCKSDB])
# Compiles the current folder, less mains/ and other libraries, into the library <name>. It is linked alone once, so that a
# symbol of a library that it does not depend on fails the build. Units.cmake explains HOT.
function(terrane_library name)
  cmake_parse_arguments(ARG "ROCKSDB" "" "DEPS;SOURCES;HOT" ${ARGN})
  terrane_own_entries(sources)
  foreach(entry ${sources})
    if(IS_DIRECTORY ${entry} AND NOT entry MATCHES "/mains$")
      file(GLOB_RECURSE inner CONFIGURE_DEPENDS ${entry}/*.cc)
      list(APPEND sources ${inner})
    endif()
  endforeach()
  list(FILTER sources INCLUDE REGEX "\\.cc$")
  add_library(${name} STATIC ${sources} ${ARG_SOURCES})
  set_target_properties(${name} PROPERTIES OUTPUT_NAME terrane_${name})
  terrane_units(${name} HOT ${ARG_HOT})
  terrane_publish_headers(${name})
  if(NOT ARG_ROCKSDB)
    target_include_directories(${name} BEFORE PRIVATE ${TERRANE_FORBIDDEN_ROOT})
  endif()
  target_link_libraries(${name} PUBLIC ${ARG_DEPS})
  terrane_precompiled(${name})
  set_property(GLOBAL APPEND PROPERTY TERRANE_LIBRARIES ${name})
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/link_alone/main.cc CONTENT "int main() {}\n")
  add_executable(link_alone_${name} ${CMAKE_BINARY_DIR}/link_alone/main.cc)
  target_link_libraries(link_alone_${name} PRIVATE -Wl,--whole-archive ${name} -Wl,--no-whole-archive)
  set_target_properties(link_alone_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/link_alone)
endfunction()

# terrane_program(name SOURCES files... DEPS targets...)
# An executable in <build>/bin. The programs find each other there.
function(terrane_program name)
  cmake_parse_arguments(ARG "" "" "DEPS;SOURCES" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_include_directories(${name} BEFORE PRIVATE ${TERRANE_FORBIDDEN_ROOT})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} version)
  terrane_units(${name})
  terrane_precompiled(${name})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
endfunction()
