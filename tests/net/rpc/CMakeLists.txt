terrane_test(rpc_test DEPS rpc support_faults support_certificates)
