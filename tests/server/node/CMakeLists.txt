terrane_test(node_test DEPS node)
