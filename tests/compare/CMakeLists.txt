# The parts of ./dev compare that need no MongoDB.
add_test(NAME compare.unit_test COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/unit_test.py)
add_test(NAME compare.recorded_test COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/recorded_test.py $<TARGET_FILE:terrane>)
set_tests_properties(compare.recorded_test PROPERTIES LABELS cluster)
terrane_quick(compare.unit_test)
