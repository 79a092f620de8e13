terrane_headers(rpc_headers HEADERS ${TERRANE_RPC_HEADERS} DEPS proto_services)

# In the order of the arrows: a library may depend on those above it only (docs/internals/architecture.md).
foreach(name common document text geo query workload routing frames rpc health access web raft replication storage search ownership transfer
             archive shard migration balancer node_planner metadata proxy mongo console client local_cluster node formats relational importer
             cutover streams backup tools)
  add_subdirectory(${name})
endforeach()
add_subdirectory(server)

if(TERRANE_SANITIZE)
  # With -Og, GCC refuses to inline what xxHash demands.
  set_property(TARGET replication storage APPEND PROPERTY COMPILE_DEFINITIONS XXH_NO_INLINE_HINTS=1)
endif()
