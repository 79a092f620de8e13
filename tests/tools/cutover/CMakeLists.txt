terrane_test(cutover_test DEPS cutover)

# terrane import --from mysql://... and terrane cutover, with a real MariaDB, and with the MySQL that TERRANE_MYSQLD names.
foreach(test import_test follow_test mishap_test switch_test after_switch_test force_test constraints_test)
  set(command /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${test}.py $<TARGET_FILE:terrane>)
  add_test(NAME cutover.${test} COMMAND env -u TERRANE_MYSQLD ${command})
  add_test(NAME cutover.mysql.${test} COMMAND env TERRANE_NEEDS_MYSQL=1 ${command})
  set_tests_properties(cutover.${test} cutover.mysql.${test} PROPERTIES LABELS cluster SKIP_RETURN_CODE 77)
endforeach()

# terrane cutover from the MongoDB that TERRANE_MONGODB names.
foreach(test follow_test switch_test force_test obstacle_test arrival_test series_test shadow_test guide_test)
  add_test(NAME cutover.mongodb.${test} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/mongodb/${test}.py $<TARGET_FILE:terrane>)
  set_tests_properties(cutover.mongodb.${test} PROPERTIES TIMEOUT 1200 LABELS cluster SKIP_RETURN_CODE 77)
endforeach()
set_property(TEST cutover.mongodb.shadow_test APPEND PROPERTY FIXTURES_REQUIRED release_0913757)
# On an overloaded machine MongoDB does not set its write block in time, and the tool gives the switch up.
set_tests_properties(cutover.mongodb.switch_test PROPERTIES RUN_SERIAL TRUE)
