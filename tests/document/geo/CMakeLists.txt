terrane_test(geo_test DEPS geo)
