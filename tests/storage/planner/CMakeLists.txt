terrane_test(planner_test OPTIMIZED DEPS geo text planner support_storage)
