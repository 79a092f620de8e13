# terrane import --from mysql://... and terrane cutover, with a real MariaDB. TERRANE_MYSQLD names MySQL's server instead.
foreach(test import_test follow_test mishap_test switch_test after_switch_test)
  add_test(NAME cutover.${test} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${test}.py $<TARGET_FILE:terrane>)
  set_tests_properties(cutover.${test} PROPERTIES TIMEOUT 3000 LABELS cluster)
endforeach()
