terrane_test_library(node_world_support OPTIMIZED SOURCES node_world.cc DEPS node_planner)

add_executable(nodes_simulate nodes_simulate.cc)
target_link_libraries(nodes_simulate PRIVATE node_world_support)
set_target_properties(nodes_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

terrane_test(node_planner_test DEPS node_world_support SOURCES planner_test.cc)

if(NOT TERRANE_SANITIZE AND NOT TERRANE_COVERAGE)
  add_test(NAME node_planner_planted_mistakes COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/planted_mistakes.py
           ${CMAKE_CXX_COMPILER})
  set_tests_properties(node_planner_planted_mistakes PROPERTIES LABELS planted)
endif()
