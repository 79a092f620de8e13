terrane_test_library(fleet_support OPTIMIZED SOURCES fleet.cc DEPS balancer)

add_executable(fleet_simulate fleet_simulate.cc)
target_link_libraries(fleet_simulate PRIVATE fleet_support)
set_target_properties(fleet_simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

terrane_test(balancer_test DEPS fleet_support
             SOURCES arrival_test.cc batches_test.cc explanation_test.cc fleet_test.cc folds_test.cc planner_test.cc policy_test.cc
                     spreading_test.cc turns_test.cc)
