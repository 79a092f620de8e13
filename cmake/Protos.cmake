# terrane_protos(DIRECTORY PROTO...)
# Lets protoc write the C++ code of *.proto files into DIRECTORY. Sets message_sources, and service_sources with the
# gRPC stubs of files that have a service.
function(terrane_protos directory)
  find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
  # A file that stays the same keeps its time, so a change rebuilds only what includes it.
  set(fresh ${directory}/fresh)
  file(MAKE_DIRECTORY ${fresh} ${directory}/terrane/v1)
  set(messages)
  set(services)
  foreach(proto ${ARGN})
    get_filename_component(stem ${proto} NAME_WE)
    set(output ${directory}/terrane/v1/${stem})
    set(outputs ${output}.pb.cc ${output}.pb.h)
    list(APPEND messages ${output}.pb.cc)
    set(grpc_args)
    file(STRINGS ${proto} has_service REGEX "^service ")
    if(has_service)
      list(APPEND outputs ${output}.grpc.pb.cc ${output}.grpc.pb.h)
      list(APPEND services ${output}.grpc.pb.cc)
      set(grpc_args --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} --grpc_out=${fresh})
    endif()
    string(REPLACE ${directory} ${fresh} fresh_outputs "${outputs}")
    add_custom_command(
      OUTPUT ${outputs}
      COMMAND protobuf::protoc -I ${TERRANE_PROTO_ROOT} --cpp_out=${fresh} ${grpc_args} ${proto}
      COMMAND ${CMAKE_COMMAND} -E copy_if_different ${fresh_outputs} ${directory}/terrane/v1
      DEPENDS ${ARGN}
      COMMENT "protoc ${stem}.proto")
  endforeach()
  set(message_sources ${messages} PARENT_SCOPE)
  set(service_sources ${services} PARENT_SCOPE)
endfunction()
set(TERRANE_PROTO_ROOT ${CMAKE_CURRENT_LIST_DIR}/../proto)
cmake_path(NORMAL_PATH TERRANE_PROTO_ROOT)
