terrane_cluster_test(cluster_test DEPS metadata storage support_certificates
                     SERIAL Failover DeposedLeader Clock FaultPairs PulledCable HotSpot ManyMoves DetachedCluster UpgradeTest
                            WhereItIsNotPermitted)

# The programs of the earlier releases. A test provides them when another one needs them.
set(more_of_0913757 terrane-node)
set(more_of_e06f74c terrane-node)
foreach(release ${TERRANE_RELEASES})
  add_test(NAME releases.${release}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/old_programs.sh ${release} ${CMAKE_BINARY_DIR}/releases/${release}
                   terrane ${more_of_${release}})
  set_tests_properties(releases.${release} PROPERTIES FIXTURES_SETUP release_${release} RUN_SERIAL TRUE TIMEOUT 3600)
  terrane_test_property(cluster_test "^cluster_test.Releases/.*/${release}" FIXTURES_REQUIRED release_${release})
endforeach()
