# TLS, users, monitoring, backups and recovery, with real processes and the clients that operators have (run_production.py).
set(names RefusesEachCommandWithoutItsRole AdmitsOnlyFittingPeers NamesTheCauseWhenTlsFails RenewsCertificatesWithoutRestart
          ServeStaysOnLoopbackWithoutTlsAndUsers NodesJoinAndRecoverUnderTlsAndUsers PrometheusAnswersTheDashboard
          ListsCancelsAndTracesRequests AnswersOverloadByName RestoresABackupTakenUnderWritesAndMoves
          RefusesDamagedBackups RestoresConsistentMomentsIntoOtherShapes ResumesABackupIntoS3
          BackupFollowsChangesOfCollections TakesANewBaseWhenChangesAreLost TakesANewBaseAfterAResharding
          TakesANewBaseWhenAFileIsMissing KeepsBackupsOfFormat1
          RecoversFromOneOfThreeDisks RefusesAMetadataSurvivorThatMissedAnIndex ConsoleShowsAndMovesChunks)
list(APPEND names StreamsLoseNothingWhenKilled StreamsLeaveNoSilentGap)
foreach(name ${names})
  add_test(NAME production.${name}
           COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/run_production.py $<TARGET_FILE:terrane>
                   ${CMAKE_BINARY_DIR}/tests/drivers/npm ${name})
  set_tests_properties(production.${name} PROPERTIES TIMEOUT 300 LABELS cluster)
endforeach()
# One uses the default ports, and one measures time.
set_tests_properties(production.ServeStaysOnLoopbackWithoutTlsAndUsers production.AnswersOverloadByName
                     PROPERTIES RUN_SERIAL TRUE)
set(with_node production.ConsoleShowsAndMovesChunks production.ResumesABackupIntoS3)
set_tests_properties(${with_node} PROPERTIES FIXTURES_REQUIRED driver_packages)
# The locked Node.js runs only on x86-64.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  set_tests_properties(${with_node} PROPERTIES DISABLED TRUE)
endif()
