terrane_test(search_test OPTIMIZED DEPS search support_storage)
