terrane_test(access_test DEPS access)
target_include_directories(access_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
