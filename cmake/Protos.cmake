# Generates the C++ code of proto/terrane/v1/STEM.proto. The targets that compile it must be in the calling directory.
set(TERRANE_PROTO_ROOT ${CMAKE_CURRENT_LIST_DIR}/../proto)
cmake_path(NORMAL_PATH TERRANE_PROTO_ROOT)
file(GLOB TERRANE_PROTO_FILES CONFIGURE_DEPENDS ${TERRANE_PROTO_ROOT}/terrane/v1/*.proto)
list(TRANSFORM TERRANE_PROTO_FILES REPLACE ".*/(.*)\\.proto$" "\\1" OUTPUT_VARIABLE TERRANE_PROTOS)

# Runs protoc with the options in ARGN, in which DIR stands for the directory.
function(terrane_protoc directory stem suffix)
  # A file that stays the same keeps its time, so a change rebuilds only what includes it.
  set(fresh ${directory}/fresh)
  file(MAKE_DIRECTORY ${fresh} ${directory}/terrane/v1)
  set(output terrane/v1/${stem}.${suffix})
  list(TRANSFORM ARGN REPLACE "DIR$" ${fresh} OUTPUT_VARIABLE options)
  add_custom_command(
    OUTPUT ${directory}/${output}.cc ${directory}/${output}.h
    COMMAND protobuf::protoc -I ${TERRANE_PROTO_ROOT} ${options} ${TERRANE_PROTO_ROOT}/terrane/v1/${stem}.proto
    COMMAND ${CMAKE_COMMAND} -E copy_if_different ${fresh}/${output}.cc ${fresh}/${output}.h ${directory}/terrane/v1
    DEPENDS ${TERRANE_PROTO_FILES} DEPENDS_EXPLICIT_ONLY
    COMMENT "protoc ${stem}.${suffix}.h")
endfunction()

# terrane_generate(RESULT messages|stubs|grpc_stubs DIRECTORY STEM...)
# Writes the code into DIRECTORY, and sets RESULT to its sources. `stubs` are the thin ones that Terrane uses
# (WriteStubs.cmake). `grpc_stubs` are gRPC's own, for applications. A file without a service gets neither.
function(terrane_generate result kind directory)
  set(sources)
  foreach(stem ${ARGN})
    set(proto ${TERRANE_PROTO_ROOT}/terrane/v1/${stem}.proto)
    set(output ${directory}/terrane/v1/${stem})
    file(STRINGS ${proto} has_service REGEX "^service ")
    if(kind STREQUAL "messages")
      terrane_protoc(${directory} ${stem} pb --cpp_out=DIR)
      list(APPEND sources ${output}.pb.cc)
    elseif(has_service AND kind STREQUAL "stubs")
      set(writer ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/WriteStubs.cmake)
      add_custom_command(OUTPUT ${output}.stubs.cc ${output}.stubs.h
                         COMMAND ${CMAKE_COMMAND} -DPROTO=${proto} -DOUTPUT=${output} -P ${writer}
                         DEPENDS ${proto} ${writer} DEPENDS_EXPLICIT_ONLY COMMENT "write ${stem}.stubs.h")
      list(APPEND sources ${output}.stubs.cc)
    elseif(has_service)
      find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
      terrane_protoc(${directory} ${stem} grpc.pb --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} --grpc_out=DIR)
      list(APPEND sources ${output}.grpc.pb.cc)
    endif()
  endforeach()
  set(${result} ${sources} PARENT_SCOPE)
endfunction()
