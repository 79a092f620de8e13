terrane_headers(rpc_headers HEADERS ${TERRANE_RPC_HEADERS} DEPS proto_services)

# In the order of the arrows: a library may depend on those above it only (docs/internals/architecture.md).
foreach(name common document query routing frames rpc access web raft replication storage ownership transfer shard
             migration balancer metadata proxy mongo console client local_cluster node formats relational cutover
             streams backup importer tools)
  add_subdirectory(${name})
endforeach()
add_subdirectory(server)
