terrane_test(ownership_test DEPS ownership support_storage)
target_include_directories(ownership_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
