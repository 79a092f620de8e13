# Short runs of ./dev soak.
set(soak /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/soak.py --terrane $<TARGET_FILE:terrane>)
add_test(NAME soak.FindsNothing COMMAND ${soak} --seconds 25 --seed 1 --faults kill kill-proxy no-metadata partition wipe clock
                                                kill-in-spread)
add_test(NAME soak.FindsPlantedMistakes COMMAND ${soak} --seconds 15 --replicas 1 --plant)
add_test(NAME soak.BuildsSurviveKills COMMAND ${soak} --builds 6)
set_tests_properties(soak.FindsNothing soak.FindsPlantedMistakes soak.BuildsSurviveKills
                     PROPERTIES LABELS cluster RUN_SERIAL TRUE SKIP_RETURN_CODE 77)
