# Unchanged MongoDB clients against a local cluster (run_drivers.py).
set(packages ${CMAKE_CURRENT_BINARY_DIR}/npm)
add_test(NAME drivers.InstallsLockedPackages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install.sh ${packages})
set_tests_properties(drivers.InstallsLockedPackages PROPERTIES FIXTURES_SETUP driver_packages LABELS cluster)

set(with_python KeepsMongoPortsOverRestarts PyMongoSurvivesMovesAndFailovers AppliesWritesOnceWhenProxyIsKilled
                PyMongoTransactionsSurviveMovesAndFailovers RepeatsCommitAtAnotherProxy PyMongoWatchesChanges
                WritesKeepTheOrderOfReads MeetsEachDocumentOnceWhileKeysChange
                ReshardsACollectionOfPyMongoUnderTraffic PyMongoTransactionsCrossShards)
set(with_node OldestNodeDriverSurvivesMovesAndFailovers NewestNodeDriverSurvivesMovesAndFailovers
              MongooseSurvivesMovesAndFailovers MongoshSurvivesMovesAndFailovers MongoshShowsAndChangesTheCluster
              NodeTransactionsSurviveMovesAndFailovers)
foreach(name ${with_python} ${with_node})
  add_test(NAME drivers.${name}
           COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/run_drivers.py $<TARGET_FILE:terrane> ${packages} ${name})
  set_tests_properties(drivers.${name} PROPERTIES LABELS cluster)
endforeach()
list(TRANSFORM with_node PREPEND drivers.)
set_tests_properties(${with_node} PROPERTIES FIXTURES_REQUIRED driver_packages)
terrane_quick(drivers.PyMongoSurvivesMovesAndFailovers drivers.PyMongoTransactionsSurviveMovesAndFailovers)
