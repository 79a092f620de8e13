terrane_generate(generated stubs ${TERRANE_GENERATED} ${TERRANE_PROTOS})
terrane_library(stubs DEPS common proto gRPC::grpc++ SOURCES ${generated})
set_source_files_properties(${generated} PROPERTIES UNITY_GROUP stubs)

# gRPC's own stubs of the API. Only the installed client has them, for applications.
terrane_generate(generated grpc_stubs ${TERRANE_GENERATED} ${TERRANE_CLIENT_PROTOS})
add_library(grpc_stubs OBJECT ${generated})
target_link_libraries(grpc_stubs PRIVATE common proto gRPC::grpc++)
target_compile_options(grpc_stubs PRIVATE -w -g0)
terrane_units(grpc_stubs)
terrane_precompiled(grpc_stubs)
