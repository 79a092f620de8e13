# ./dev lint finds what is planted for it.
add_test(NAME lint.PlantedWarningsFail COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted_warnings.sh)
set_tests_properties(lint.PlantedWarningsFail PROPERTIES TIMEOUT 180)
add_test(NAME lint.FindsAffectedFiles COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/affected_files.sh)
