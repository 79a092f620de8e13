terrane_test(routing_test OPTIMIZED DEPS routing)
