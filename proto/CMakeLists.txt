# Messages: what pure cores and stored records use; no gRPC in it. src/net/stubs has the services.
terrane_generate(sources messages ${TERRANE_GENERATED} ${TERRANE_PROTOS})
add_custom_target(generated_messages DEPENDS ${sources})
add_library(proto STATIC ${sources})
add_dependencies(proto generated_messages)
target_include_directories(proto SYSTEM PUBLIC ${TERRANE_GENERATED})
target_link_libraries(proto PUBLIC protobuf::libprotobuf)
target_precompile_headers(proto PRIVATE <google/protobuf/generated_message_reflection.h> <google/protobuf/map_field_inl.h>
                          <google/protobuf/message.h> <google/protobuf/reflection_ops.h> <google/protobuf/wire_format.h>)
# The messages of each request.
foreach(stem common documents shard shard_log transactions)
  set_source_files_properties(${TERRANE_GENERATED}/terrane/v1/${stem}.pb.cc PROPERTIES COMPILE_OPTIONS ${TERRANE_HOT_OPTIONS}
                              SKIP_PRECOMPILE_HEADERS ON)
endforeach()

# gRPC's own stubs of the API. Only the installed client has them, for applications.
terrane_generate(sources grpc_stubs ${TERRANE_GENERATED} ${TERRANE_CLIENT_PROTOS})
add_library(grpc_stubs OBJECT ${sources})
target_link_libraries(grpc_stubs PUBLIC proto gRPC::grpc++)
terrane_units(grpc_stubs)

set_target_properties(proto PROPERTIES OUTPUT_NAME terrane_proto)
foreach(target proto grpc_stubs)
  target_compile_options(${target} PRIVATE -w -g0)
  if(TERRANE_SANITIZE MATCHES undefined)  # protoc's code would take half of the build
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)
  endif()
endforeach()
