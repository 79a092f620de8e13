terrane_test(importer_test DEPS importer)
target_include_directories(importer_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
