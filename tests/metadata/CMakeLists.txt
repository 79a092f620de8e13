terrane_test(metadata_test DEPS metadata)
target_include_directories(metadata_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
