# The Raft simulation as a library, a program for many seeds (./dev simulate), and seeds in every test run.
add_library(raft_simulation_support STATIC raft_world.cc raft_clients.cc raft_nemesis.cc raft_ledger.cc
                                           raft_simulation.cc)
target_include_directories(raft_simulation_support PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(raft_simulation_support PUBLIC raft)

add_executable(raft_simulate raft_simulate.cc)
target_link_libraries(raft_simulate PRIVATE raft_simulation_support)
set_target_properties(raft_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

terrane_test(raft_simulation_test DEPS raft_simulation_support SOURCES raft_simulation_test.cc TIMEOUT 900
             LABELS simulation)

# Ten mistakes put into a copy of src/raft: each must be found.
if(NOT TERRANE_SANITIZE AND NOT TERRANE_COVERAGE)
  add_test(NAME raft_planted_bugs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs.sh)
  set_tests_properties(raft_planted_bugs PROPERTIES TIMEOUT 1200 LABELS planted)
endif()

# The simulation of the whole system: the same.
add_library(system_simulation_support STATIC system.cc system_clients.cc system_documents.cc system_fiber.cc
                                             system_import.cc system_indexes.cc system_ledger.cc system_metadata.cc system_nemesis.cc
                                             system_operation.cc system_proxy.cc system_raft.cc system_serve.cc
                                             system_shard.cc system_shard_doubts.cc system_shard_export.cc system_shard_indexes.cc
                                             system_shard_steps.cc
                                             system_simulation.cc system_statement.cc system_store.cc
                                             system_transaction_ledger.cc system_transaction_plan.cc
                                             system_transactions.cc system_world.cc)
target_include_directories(system_simulation_support PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(system_simulation_support PUBLIC raft_simulation_support support_storage shard metadata migration
                                                       proxy support_faults)

add_executable(system_simulate system_simulate.cc)
target_link_libraries(system_simulate PRIVATE system_simulation_support)
if(NOT TERRANE_SANITIZE)
  target_link_libraries(system_simulate PRIVATE PkgConfig::JEMALLOC)  # a fifth faster
endif()
set_target_properties(system_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
terrane_test(system_simulation_test DEPS system_simulation_support SOURCES system_simulation_test.cc TIMEOUT 900
             LABELS simulation)
