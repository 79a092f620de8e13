terrane_headers(rpc_headers HEADERS ${TERRANE_RPC_HEADERS} DEPS proto gRPC::grpc++)
terrane_headers(hot_rpc_headers HEADERS ${TERRANE_RPC_HEADERS} DEPS proto gRPC::grpc++ OPTIONS ${TERRANE_HOT_OPTIONS})
terrane_headers(hot_basic_headers HEADERS ${TERRANE_BASIC_HEADERS} OPTIONS ${TERRANE_HOT_OPTIONS} -pthread)

# A folder may depend only on those that stand before it (docs/internals/architecture.md).
foreach(folder
        common
        document document/text document/geo document/pipeline
        net/frames net/stubs net/rpc net/web
        storage storage/planner storage/archive
        raft raft/replication
        cluster/routing cluster/workload cluster/health cluster/access
        migration migration/ownership migration/transfer
        client
        shard
        metadata/balancer metadata/node_planner metadata
        proxy proxy/mongo proxy/console
        backup
        tools/formats tools/relational tools/importer tools/cutover tools/streams tools/local_cluster tools
        server/node server)
  add_subdirectory(${folder})
endforeach()

if(TERRANE_SANITIZE)
  # With -Og, GCC refuses to inline what xxHash demands.
  set_property(TARGET replication storage APPEND PROPERTY COMPILE_DEFINITIONS XXH_NO_INLINE_HINTS=1)
endif()
