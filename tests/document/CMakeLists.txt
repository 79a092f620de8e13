# libbson is a second opinion here.
terrane_test(document_test DEPS document PkgConfig::BSON)
