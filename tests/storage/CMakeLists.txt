terrane_test(storage_test DEPS storage support_power ROCKSDB)
