terrane_test(importer_test DEPS importer)
