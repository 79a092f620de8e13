terrane_test(raft_test DEPS raft)
