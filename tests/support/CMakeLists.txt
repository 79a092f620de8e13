# What tests of several directories share. Headers are reachable as "support/...".
# A shard's store in memory.
terrane_test_library(support_storage OPTIMIZED SOURCES memory_store.cc DEPS storage PkgConfig::XXHASH)

# A store's disk that loses its power.
terrane_test_library(support_power SOURCES power_cut_disk.cc synced_files.cc DEPS storage)

terrane_test_library(support_replication SOURCES fault_file_system.cc list_machine.cc memory_transport.cc DEPS replication)

# What judges histories, and faults on the way between processes.
terrane_test_library(support_faults OPTIMIZED DEPS common
                     SOURCES fault_network.cc fault_pipe.cc fault_proxy.cc history.cc isolation.cc linearizability.cc
                             linearizability_search.cc linearizability_translate.cc)

# An object library, because no test names its function.
add_library(support_steady_connects OBJECT steady_connects.cc)
target_link_libraries(support_steady_connects PUBLIC absl::base absl::synchronization)

# A private CA.
terrane_test_library(support_certificates SOURCES certificates.cc DEPS common OpenSSL::Crypto)

# A cluster of real processes.
terrane_test_library(support_cluster DEPS support_faults tools GTest::gtest
                     SOURCES disk_control.cc mini_cluster.cc node_process.cc counter_workload.cc history_workload.cc
                             shard_faults.cc settings.cc)
target_compile_definitions(support_cluster PRIVATE TERRANE_BINARY_DIR="${CMAKE_BINARY_DIR}")

# Slow disks and wrong clocks for any program. machine_faults.py looks for it beside the programs.
add_library(fault_preload MODULE EXCLUDE_FROM_ALL fault_preload.c)
set_target_properties(fault_preload PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

# Under ThreadSanitizer, each program that uses `library` gets the functions of tsan_NAME_handoffs.cc.
function(terrane_tsan_handoffs name library)
  set(target tsan_${name}_handoffs)
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${target}.cc)
  target_include_directories(${target} PRIVATE ..)
  # Without the optimizer, all code of a function stays under its symbol.
  target_compile_options(${target} PRIVATE -O0)
  if(TERRANE_SANITIZE STREQUAL thread)
    target_link_libraries(${library} INTERFACE $<TARGET_OBJECTS:${target}>)
    add_dependencies(${library} ${target})
  endif()
endfunction()
terrane_tsan_handoffs(grpc rpc)
terrane_tsan_handoffs(rocksdb storage)
