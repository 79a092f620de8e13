terrane_cluster_test(cluster_test DEPS metadata storage support_certificates
                     SERIAL Failover DeposedLeader Clock FaultPairs PulledCable HotSpot ManyMoves DetachedCluster UpgradeTest
                            WhereItIsNotPermitted)

# The programs from which users upgrade.
set(more_of_0913757 terrane-node)
foreach(release 5bbd9fd faaaf44 0913757)
  add_test(NAME releases.${release}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/old_programs.sh ${release} ${CMAKE_BINARY_DIR}/releases/${release}
                   terrane ${more_of_${release}})
  set_tests_properties(releases.${release} PROPERTIES FIXTURES_SETUP old_programs RUN_SERIAL TRUE TIMEOUT 3600)
endforeach()
terrane_test_property(cluster_test "UpgradeTest|AdoptTest" FIXTURES_REQUIRED old_programs)
