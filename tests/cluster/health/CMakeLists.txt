terrane_test(health_test DEPS health)
