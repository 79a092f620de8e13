terrane_test(search_test OPTIMIZED DEPS geo text search support_storage)
