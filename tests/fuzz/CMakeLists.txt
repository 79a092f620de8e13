add_library(support_fuzz STATIC fuzzing.cc random_requests.cc)
target_include_directories(support_fuzz PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(support_fuzz PUBLIC query GTest::gtest)
terrane_whole(support_fuzz)

# Random requests against the parsers and evaluators of src/document and src/query.
terrane_test(fuzz_test SOURCES fuzz_test.cc DEPS support_fuzz TIMEOUT 300)
