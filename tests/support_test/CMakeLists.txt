# The checkers and fault tools of tests/support are tested themselves.
terrane_test(support_test OPTIMIZED DEPS support_faults)
