terrane_test(streams_test DEPS streams)
