terrane_test(pipeline_test DEPS geo pipeline)
