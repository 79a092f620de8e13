terrane_test(web_test DEPS web)
