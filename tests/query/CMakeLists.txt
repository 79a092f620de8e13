terrane_test(query_test DEPS geo query)
