add_library(fleet_support STATIC fleet.cc)
target_include_directories(fleet_support PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(fleet_support PUBLIC balancer)

add_executable(fleet_simulate fleet_simulate.cc)
target_link_libraries(fleet_simulate PRIVATE fleet_support)
set_target_properties(fleet_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

terrane_test(balancer_test DEPS fleet_support SOURCES explanation_test.cc fleet_test.cc planner_test.cc policy_test.cc)
