cmake_minimum_required(VERSION 4.4)
project(terrane VERSION 0.3.0 LANGUAGES C CXX)

set(TERRANE_OLDEST_GCC 16 CACHE STRING "Only the cross build of tests/build/arm64.sh lowers it")
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS TERRANE_OLDEST_GCC)
  message(FATAL_ERROR "Terrane needs GCC ${TERRANE_OLDEST_GCC} or later, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} "
                      "${CMAKE_CXX_COMPILER_VERSION}. Put a newer one on the PATH, or name it in CC and CXX.")
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/ClientOnly.cmake)
  return()
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

option(TERRANE_TESTS "Define the targets of the tests, which need GoogleTest" ON)
option(TERRANE_WERROR "Treat warnings as errors; for development" OFF)
option(TERRANE_COVERAGE "Instrument for gcov" OFF)
option(TERRANE_UNITS "Compile whole folders at once; OFF gives tools a command for each file" ON)
set(TERRANE_SANITIZE "" CACHE STRING "Value for -fsanitize=, empty for none")

# Hot folders get -O2 (cmake/Units.cmake). -g1 keeps line numbers in backtraces and half of the link time.
set(CMAKE_CXX_FLAGS_RELEASE "-O1 -g1")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g")
set(CMAKE_CXX_FLAGS_SANITIZE "-Og -g1 -fno-omit-frame-pointer")

find_program(TERRANE_CCACHE ccache)
if(TERRANE_CCACHE)
  # Without CCACHE_DEPEND, ccache would run the preprocessor once more for each unit that it lacks.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
                                  CCACHE_SLOPPINESS=include_file_mtime,include_file_ctime,pch_defines,time_macros
                                  ${TERRANE_CCACHE})
endif()
find_program(TERRANE_MOLD mold)
if(TERRANE_MOLD)
  add_link_options(-fuse-ld=mold)
endif()

include(cmake/Processor.cmake)
# Debian's Abseil includes <ciso646>, which has a #warning.
add_compile_options(-Wall -Wextra -Wno-missing-field-initializers -Wno-cpp -fdiagnostics-color=auto
                    -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. ${TERRANE_PROCESSOR_OPTIONS})
if(TERRANE_WERROR)
  add_compile_options(-Werror)
endif()
if(TERRANE_SANITIZE)
  add_compile_options(-fsanitize=${TERRANE_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${TERRANE_SANITIZE})
  add_compile_definitions(TERRANE_SANITIZED=1)
  if(TERRANE_SANITIZE STREQUAL thread)
    # With this macro, protobuf's headers give maps another size than the packaged library does, and programs crash.
    # libstdc++ must still know about the sanitizer.
    add_compile_options(-U__SANITIZE_THREAD__ -D_GLIBCXX_TSAN=1)
  else()
    # As a shared library beside AddressSanitizer, UBSan ignores log_path.
    add_link_options(-static-libasan -static-libubsan)
  endif()
endif()
if(TERRANE_COVERAGE)
  add_compile_options(--coverage -fprofile-update=atomic)
  add_link_options(--coverage)
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(Dependencies)
include(ClientParts)
include(Protos)
include(Units)
include(PrecompiledHeaders)
include(TerraneTargets)

set(TERRANE_GENERATED ${CMAKE_BINARY_DIR}/generated)
enable_testing()
add_subdirectory(proto)
add_subdirectory(src)
if(TERRANE_TESTS)
  add_subdirectory(tests)
endif()
add_subdirectory(demo)
add_subdirectory(bench)
add_subdirectory(packaging)
