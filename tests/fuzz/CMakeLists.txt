terrane_test_library(support_fuzz OPTIMIZED SOURCES fuzzing.cc random_requests.cc DEPS query GTest::gtest)

# Random requests against the parsers and evaluators of src/document and src/query.
terrane_test(fuzz_test OPTIMIZED SOURCES fuzz_test.cc DEPS support_fuzz search geo text LABELS fuzz)
