terrane_test(common_test DEPS common)
