terrane_test(backup_test DEPS backup)
target_include_directories(backup_test PRIVATE ${CMAKE_SOURCE_DIR}/tests)
