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

set_target_properties(proto PROPERTIES OUTPUT_NAME terrane_proto)
target_compile_options(proto PRIVATE -w -g0)
if(TERRANE_SANITIZE MATCHES undefined)  # protoc's code would take half of the build
  target_compile_options(proto PRIVATE -fno-sanitize=undefined)
endif()
