terrane_program(terrane-test-proxy SOURCES fail_point.cc test_proxy_main.cc DEPS proxy_program)

file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
terrane_cluster_test(mongo_test SOURCES ${tests} wire_client.cc DEPS mongo support_certificates support_fuzz
                     SERIAL StartsWithoutTheUsualPort)
add_dependencies(mongo_test terrane-test-proxy)
