# What tests of several directories share. Headers are reachable as "support/...".
# A shard's store in memory.
add_library(support_storage STATIC memory_store.cc)
target_include_directories(support_storage PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_storage PUBLIC storage PkgConfig::XXHASH)

# A store's disk that loses its power.
add_library(support_power STATIC power_cut_disk.cc synced_files.cc)
target_include_directories(support_power PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_power PUBLIC storage)

add_library(support_replication STATIC fault_file_system.cc list_machine.cc memory_transport.cc)
target_include_directories(support_replication PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_replication PUBLIC replication proto)

# What judges histories, and faults on the way between processes.
add_library(support_faults STATIC fault_network.cc fault_pipe.cc fault_proxy.cc history.cc isolation.cc linearizability.cc linearizability_search.cc linearizability_translate.cc)
target_include_directories(support_faults PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_faults PUBLIC common)

# A private CA.
add_library(support_certificates STATIC certificates.cc)
target_include_directories(support_certificates PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_certificates PUBLIC OpenSSL::Crypto)

# A cluster of real processes.
add_library(support_cluster STATIC disk_control.cc mini_cluster.cc node_process.cc counter_workload.cc history_workload.cc shard_faults.cc settings.cc)
target_include_directories(support_cluster PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_compile_definitions(support_cluster PRIVATE TERRANE_BINARY_DIR="${CMAKE_BINARY_DIR}")
target_link_libraries(support_cluster PUBLIC support_faults tools GTest::gtest)

# terrane_cluster_test(name [SOURCES ..] [DEPS ..] [TIMEOUT ..] [LABELS ..]): a test that starts real processes. One at a
# time: on two cores two clusters disturb each other's clocks.
function(terrane_cluster_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "DEPS;SOURCES;LABELS" ${ARGN})
  terrane_test(${name} SERIAL TIMEOUT ${ARG_TIMEOUT} DEPS support_cluster ${ARG_DEPS} SOURCES ${ARG_SOURCES}
               LABELS cluster ${ARG_LABELS})
  add_dependencies(${name} terrane-meta terrane-shard terrane-proxy terrane-node terrane terrane-plant)
endfunction()
