terrane_test(workload_test DEPS workload)
