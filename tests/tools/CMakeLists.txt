terrane_test(tools_test DEPS tools)
