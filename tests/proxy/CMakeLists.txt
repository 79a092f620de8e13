terrane_test(proxy_test DEPS proxy shard support_faults)
