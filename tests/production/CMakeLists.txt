# TLS, users, monitoring, backups and recovery, with real processes and the clients that operators have (run_production.py).
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS run_production.py)
file(STRINGS run_production.py names REGEX "^    \"[A-Za-z0-9]+\": ")
list(TRANSFORM names REPLACE "^ *\"([^\"]+)\".*" "\\1")
foreach(name ${names})
  add_test(NAME production.${name}
           COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/run_production.py $<TARGET_FILE:terrane>
                   ${CMAKE_BINARY_DIR}/tests/drivers/npm ${name})
  set_tests_properties(production.${name} PROPERTIES LABELS cluster SKIP_RETURN_CODE 77)
endforeach()
# One uses the default ports, and one measures time.
set_tests_properties(production.ServeStaysOnLoopbackWithoutTlsAndUsers production.AnswersOverloadByName
                     PROPERTIES RUN_SERIAL TRUE)
set(with_node production.ConsoleShowsAndMovesChunks production.ResumesABackupIntoS3
              production.BackupOutlastsABusyStoreAndItsKeys production.PrunesAnArchiveWithoutAGap
              production.BackupTakesTheKeysOfRoles)
set_tests_properties(${with_node} PROPERTIES FIXTURES_REQUIRED driver_packages)
foreach(release ${TERRANE_RELEASES})
  set_tests_properties(production.CommandsOf${release}Work PROPERTIES FIXTURES_REQUIRED release_${release})
endforeach()
set_tests_properties(production.OldReleaseRunsAgainAfterAKillDuringACopy production.AllKindsOfWritesOutlastAnUpgradeFrom01
                     production.UsersKeepTheirRightsInAnUpgrade production.ArchiveContinuesAfterAnUpgrade
                     PROPERTIES FIXTURES_REQUIRED release_0913757)
set_tests_properties(production.NewestReleaseRunsAgainAfterAKillDuringACopy production.AllKindsOfWritesOutlastARollingUpgrade
                     production.StreamsKeepTheirPositionsApart PROPERTIES FIXTURES_REQUIRED release_e06f74c)
terrane_quick(production.RestoresABackupTakenUnderWritesAndMoves production.RankedCursorsSurviveMoves)
