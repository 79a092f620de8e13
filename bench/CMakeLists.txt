# The bench (`./dev bench`): docs/reference/performance.md explains what it measures.
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
set(generated ${CMAKE_CURRENT_BINARY_DIR})
add_custom_command(
  OUTPUT ${generated}/echo.pb.cc ${generated}/echo.pb.h ${generated}/echo.grpc.pb.cc ${generated}/echo.grpc.pb.h
  COMMAND protobuf::protoc -I ${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${generated} --grpc_out=${generated}
          --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} ${CMAKE_CURRENT_SOURCE_DIR}/echo.proto
  DEPENDS echo.proto)
add_library(bench_echo STATIC ${generated}/echo.pb.cc ${generated}/echo.grpc.pb.cc)
target_compile_options(bench_echo PRIVATE -w -g0)
terrane_units(bench_echo)
target_include_directories(bench_echo SYSTEM PUBLIC ${generated})
target_link_libraries(bench_echo PUBLIC gRPC::grpc++ protobuf::libprotobuf)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc ${CMAKE_CURRENT_SOURCE_DIR}/without_peers.cc)
add_library(bench_sections STATIC ${sources})
terrane_units(bench_sections)
target_include_directories(bench_sections PUBLIC .)
target_link_libraries(bench_sections PUBLIC bench_echo tools client storage replication metadata routing version)
terrane_precompiled(bench_sections)
add_executable(terrane-bench main.cc without_peers.cc)
terrane_units(terrane-bench)
target_link_libraries(terrane-bench PRIVATE bench_sections)
terrane_precompiled(terrane-bench)

# The same program with the section `peers`. Only `./dev bench --peers` builds it, since it needs libpq-dev.
file(GLOB peer_sources CONFIGURE_DEPENDS peers/*.cc)
add_executable(terrane-bench-peers EXCLUDE_FROM_ALL main.cc ${peer_sources})
terrane_units(terrane-bench-peers)
target_link_libraries(terrane-bench-peers PRIVATE bench_sections pq)
add_library(keep_session MODULE EXCLUDE_FROM_ALL peers/keep_session.c)
set_target_properties(keep_session PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_dependencies(terrane-bench-peers keep_session)

# The section `mongodb` needs this load generator, and finds its Python program by the link beside it.
add_executable(terrane-bench-load mongodb/load.cc mongodb/shop_client.cc)
terrane_units(terrane-bench-load HOT)
target_include_directories(terrane-bench-load SYSTEM PRIVATE ${MONGOC_INCLUDE_DIRS})
target_link_libraries(terrane-bench-load PRIVATE ${MONGOC_LINK_LIBRARIES} pthread)
add_custom_command(TARGET terrane-bench-load POST_BUILD VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink ${CMAKE_CURRENT_SOURCE_DIR}/mongodb/versus.py ${CMAKE_BINARY_DIR}/bin/terrane-bench-mongodb)
add_dependencies(terrane-bench terrane-bench-load)
add_dependencies(terrane-bench-peers terrane-bench-load)

add_executable(terrane-bench-growth growth/load.cc)
target_include_directories(terrane-bench-growth SYSTEM PRIVATE ${MONGOC_INCLUDE_DIRS})
target_link_libraries(terrane-bench-growth PRIVATE ${MONGOC_LINK_LIBRARIES} pthread)

# `./dev bench --scale` compiles these itself. This target gives ./dev lint their flags.
add_library(bench_scale OBJECT EXCLUDE_FROM_ALL scale/disk_shim.cc scale/load.cc scale/lock_shim.cc)
target_include_directories(bench_scale SYSTEM PRIVATE ${MONGOC_INCLUDE_DIRS})

set_target_properties(terrane-bench terrane-bench-peers terrane-bench-load terrane-bench-growth
                      PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
