include(Protos)
file(GLOB protos CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/terrane/v1/*.proto)
set(generated_dir ${CMAKE_BINARY_DIR}/generated)
terrane_protos(${generated_dir} ${protos})

# Messages: what pure cores and stored records use; no gRPC in it.
add_library(proto STATIC ${message_sources})
target_include_directories(proto SYSTEM PUBLIC ${generated_dir})
target_link_libraries(proto PUBLIC protobuf::libprotobuf)

# Services: stubs and skeletons, for the edges.
add_library(proto_services STATIC ${service_sources})
target_link_libraries(proto_services PUBLIC proto gRPC::grpc++)
terrane_whole(proto_services)

foreach(target proto proto_services)
  set_target_properties(${target} PROPERTIES OUTPUT_NAME terrane_${target})
  target_compile_options(${target} PRIVATE -w -g0 $<$<CONFIG:Release>:-O1>)
  if(TERRANE_SANITIZE MATCHES undefined)  # protoc's code would take half of the build
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)
  endif()
endforeach()
# The messages of each request.
foreach(stem common documents shard shard_log transactions)
  set_source_files_properties(${generated_dir}/terrane/v1/${stem}.pb.cc PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Release>:-O2>)
endforeach()
