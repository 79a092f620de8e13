terrane_test(transfer_test DEPS transfer)
