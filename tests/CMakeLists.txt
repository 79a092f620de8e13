include(Tests)
add_subdirectory(support)
foreach(name support_test common document geo query workload routing frames rpc health access web raft replication storage search ownership transfer
             shard migration balancer node_planner metadata proxy mongo client local_cluster node formats relational cutover
             streams backup importer tools)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/CMakeLists.txt)
    add_subdirectory(${name})
  endif()
endforeach()
foreach(name fuzz model simulation cluster changes transactions resharding build lint clients drivers production import_from
             compare soak packaging docs)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/CMakeLists.txt)
    add_subdirectory(${name})
  endif()
endforeach()
