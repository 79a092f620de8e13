terrane_test(search_test DEPS search support_storage)
