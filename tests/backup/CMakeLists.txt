terrane_test(backup_test DEPS backup formats)
