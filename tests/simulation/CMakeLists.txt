# The Raft simulation as a library, a program for many seeds (./dev simulate), and seeds in every test run.
terrane_test_library(raft_simulation_support OPTIMIZED DEPS raft
                     SOURCES raft_world.cc raft_clients.cc raft_nemesis.cc raft_ledger.cc raft_simulation.cc
                             raft_storage.cc raft_lasting_faults.cc)

add_executable(raft_simulate raft_simulate.cc)
target_link_libraries(raft_simulate PRIVATE raft_simulation_support)
set_target_properties(raft_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

terrane_test(raft_simulation_test OPTIMIZED DEPS raft_simulation_support SOURCES raft_simulation_test.cc
             LABELS simulation)

# Mistakes put into a copy of src/raft: each must be found.
if(NOT TERRANE_SANITIZE AND NOT TERRANE_COVERAGE)
  add_test(NAME raft_planted_bugs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.sh)
  set_tests_properties(raft_planted_bugs PROPERTIES TIMEOUT 1200 LABELS planted)
endif()

# The simulation of the whole system: the same.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS system*.cc)
list(FILTER sources EXCLUDE REGEX "_(simulate|test)\\.cc$")
terrane_test_library(system_simulation_support OPTIMIZED SOURCES ${sources}
                     DEPS raft_simulation_support support_storage shard metadata migration proxy support_faults)

add_executable(system_simulate system_simulate.cc)
target_link_libraries(system_simulate PRIVATE system_simulation_support)
if(NOT TERRANE_SANITIZE)
  target_link_libraries(system_simulate PRIVATE PkgConfig::JEMALLOC)  # a fifth faster
endif()
set_target_properties(system_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
terrane_test(system_simulation_test OPTIMIZED DEPS system_simulation_support SOURCES system_simulation_test.cc
             LABELS simulation)
