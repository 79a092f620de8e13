terrane_test_library(support_fuzz OPTIMIZED SOURCES fuzzing.cc random_requests.cc DEPS pipeline GTest::gtest)

# Random requests against the parsers and evaluators of src/document and src/document/pipeline.
terrane_test(fuzz_test OPTIMIZED SOURCES fuzz_test.cc DEPS support_fuzz planner geo text LABELS fuzz)
