terrane_test(frames_test DEPS frames support_certificates)
target_include_directories(frames_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
