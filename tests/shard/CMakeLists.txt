file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
terrane_test(shard_test SOURCES ${sources} DEPS shard transfer support_replication support_power support_storage)
