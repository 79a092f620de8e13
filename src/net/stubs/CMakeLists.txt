terrane_generate(generated stubs ${TERRANE_GENERATED} ${TERRANE_PROTOS})
terrane_library(stubs DEPS proto gRPC::grpc++ SOURCES ${generated})
