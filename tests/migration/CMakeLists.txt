terrane_test(migration_test DEPS migration)
target_include_directories(migration_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
