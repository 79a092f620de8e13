terrane_test(streams_test DEPS streams)
target_include_directories(streams_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
