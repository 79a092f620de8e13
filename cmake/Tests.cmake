# Programs and libraries of the tests.
find_package(GTest CONFIG REQUIRED)
include(GoogleTest)

# The labels and sources of each program, for tests/build/selection.py.
set(TERRANE_TEST_PROGRAMS ${CMAKE_BINARY_DIR}/test_programs)
file(REMOVE_RECURSE ${TERRANE_TEST_PROGRAMS})

# Most tests run for less time than the optimizer would need for them.
set(TERRANE_TEST_OPTIONS -O0 $<$<CONFIG:Release>:-g0>)
terrane_headers(basic_test_headers HEADERS ${TERRANE_BASIC_HEADERS} <gmock/gmock.h> DEPS GTest::gmock
                OPTIONS ${TERRANE_TEST_OPTIONS})
terrane_headers(rpc_test_headers HEADERS ${TERRANE_RPC_HEADERS} <gmock/gmock.h> DEPS proto gRPC::grpc++ GTest::gmock
                OPTIONS ${TERRANE_TEST_OPTIONS})

function(terrane_test_code target optimized)
  terrane_units(${target})
  target_include_directories(${target} PUBLIC ${CMAKE_SOURCE_DIR}/tests)
  if(optimized)
    terrane_precompiled(${target})
    return()
  endif()
  target_compile_options(${target} PRIVATE ${TERRANE_TEST_OPTIONS})
  target_link_libraries(${target} PRIVATE GTest::gmock)
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  terrane_uses_rpc(${target} uses_rpc)
  if(uses_rpc)
    target_precompile_headers(${target} REUSE_FROM rpc_test_headers)
  else()
    target_precompile_headers(${target} REUSE_FROM basic_test_headers)
  endif()
endfunction()

# terrane_test_library(name SOURCES files... DEPS targets... [OPTIMIZED])
# OPTIMIZED is for simulations, fuzzers and checkers.
function(terrane_test_library name)
  cmake_parse_arguments(ARG "OPTIMIZED" "" "DEPS;SOURCES" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  target_link_libraries(${name} PUBLIC ${ARG_DEPS})
  terrane_test_code(${name} ${ARG_OPTIMIZED})
endfunction()

# terrane_test(name DEPS targets... [SOURCES files...] [ROCKSDB] [OPTIMIZED] [LABELS labels...] [SERIAL regex...])
# Compiles *.cc of the current directory into one GoogleTest binary and registers each of its tests, with the label <name>.
# Without LABELS they also get the label `quick`, which `./dev test` runs.
# Tests that match SERIAL run alone. That is for those that count elections or measure time.
function(terrane_test name)
  cmake_parse_arguments(ARG "ROCKSDB;OPTIMIZED" "" "DEPS;SOURCES;LABELS;SERIAL" ${ARGN})
  if(NOT ARG_SOURCES)
    file(GLOB ARG_SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
  endif()
  if(NOT ARG_LABELS)
    set(ARG_LABELS quick)
  endif()
  add_executable(${name} ${ARG_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/bin)
  if(NOT ARG_ROCKSDB)
    target_include_directories(${name} BEFORE PRIVATE ${TERRANE_FORBIDDEN_ROOT})
  endif()
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} GTest::gmock GTest::gtest GTest::gtest_main)
  terrane_uses_rpc(${name} uses_rpc)
  if(uses_rpc)
    target_link_libraries(${name} PRIVATE support_steady_connects)
  endif()
  target_compile_definitions(${name} PRIVATE TERRANE_SOURCE_DIR="${CMAKE_SOURCE_DIR}"
                                             TERRANE_BINARY_DIR="${CMAKE_BINARY_DIR}")
  terrane_test_code(${name} ${ARG_OPTIMIZED})
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60 TEST_PREFIX ${name}.
                       PROPERTIES LABELS ${name})
  terrane_test_property(${name} . LABELS "${ARG_LABELS}")
  list(TRANSFORM ARG_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ REGEX "^[^/]")
  list(JOIN ARG_SOURCES "\n" sources)
  list(JOIN ARG_LABELS " " labels)
  file(WRITE ${TERRANE_TEST_PROGRAMS}/${name} "${name} ${labels}\n${sources}\n")
  if(ARG_SERIAL)
    list(JOIN ARG_SERIAL "|" serial)
    terrane_test_property(${name} "${serial}" RUN_SERIAL TRUE)
  endif()
endfunction()

# Sets a property of those tests of a binary that match the regex. ctest does that, because only it knows their names.
function(terrane_test_property name regex property value)
  string(MD5 hash "${regex}")
  set(script ${CMAKE_CURRENT_BINARY_DIR}/${name}_${property}_${hash}.cmake)
  file(CONFIGURE OUTPUT ${script} @ONLY CONTENT [[
foreach(test IN LISTS @name@_TESTS)
  if(test MATCHES [=[@regex@]=])
    set_tests_properties("${test}" PROPERTIES @property@ "@value@")
  endif()
endforeach()
]])
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${script})
endfunction()

# terrane_cluster_test(name ...)
# A terrane_test that starts real processes.
function(terrane_cluster_test name)
  terrane_test(${name} ${ARGN} DEPS support_cluster LABELS cluster)
  add_dependencies(${name} terrane-meta terrane-shard terrane-proxy terrane-node terrane-mongod terrane terrane-plant)
endfunction()

# terrane_quick(tests...)
# Adds scripts to `./dev test`. They may need only packages/test.txt, and no root.
function(terrane_quick)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS quick)
endfunction()
