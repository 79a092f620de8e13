# The compiler parses third-party headers and those of protoc once for many targets. No header of src/ is among them, so they
# open no way around the arrows.

set(TERRANE_BASIC_HEADERS
    <algorithm> <atomic> <chrono> <condition_variable> <deque> <filesystem> <fstream> <functional> <future> <map> <memory>
    <mutex> <optional> <set> <shared_mutex> <span> <sstream> <string> <thread> <unordered_map> <variant> <vector>
    <absl/container/flat_hash_map.h> <absl/container/flat_hash_set.h> <absl/container/inlined_vector.h>
    <absl/status/statusor.h> <absl/strings/str_format.h> <absl/strings/str_join.h> <absl/strings/str_split.h>
    <absl/synchronization/mutex.h>)
# The stubs of services are left out: each target would instantiate the templates of all of them.
set(TERRANE_RPC_HEADERS
    ${TERRANE_BASIC_HEADERS} <grpcpp/grpcpp.h> <terrane/v1/access.pb.h> <terrane/v1/changes.pb.h> <terrane/v1/cluster.pb.h>
    <terrane/v1/documents.pb.h> <terrane/v1/metadata.pb.h> <terrane/v1/shard.pb.h> <terrane/v1/shard_log.pb.h>
    <terrane/v1/transactions.pb.h> <terrane/v1/workload.pb.h>)

# terrane_headers(name HEADERS headers... [DEPS targets...] [OPTIONS options...])
# Precompiles headers for targets with the same options.
function(terrane_headers name)
  cmake_parse_arguments(ARG "" "" "HEADERS;DEPS;OPTIONS" ${ARGN})
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE common ${ARG_DEPS})
  target_compile_options(${name} PRIVATE ${ARG_OPTIONS})
  target_precompile_headers(${name} PRIVATE ${ARG_HEADERS})
endfunction()

# Sets `result` to whether the target depends on gRPC, directly or not.
function(terrane_uses_rpc target result)
  set(waiting ${target})
  set(seen)
  while(waiting AND NOT gRPC::grpc++ IN_LIST waiting)
    list(POP_FRONT waiting next)
    if(TARGET ${next} AND NOT next IN_LIST seen)
      list(APPEND seen ${next})
      get_property(libraries TARGET ${next} PROPERTY LINK_LIBRARIES)
      list(APPEND waiting ${libraries})
    endif()
  endwhile()
  if(gRPC::grpc++ IN_LIST waiting)
    set(${result} ON PARENT_SCOPE)
  else()
    set(${result} OFF PARENT_SCOPE)
  endif()
endfunction()

# terrane_precompiled(target)
# For a target with the options of the product. Call it after target_link_libraries and terrane_units.
# gcc accepts headers that were precompiled with another -O, but can crash on them. So hot code has its own.
function(terrane_precompiled target)
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  terrane_uses_rpc(${target} uses_rpc)
  get_target_property(hot ${target} TERRANE_HOT)
  if(uses_rpc AND hot)
    target_precompile_headers(${target} REUSE_FROM hot_rpc_headers)
  elseif(uses_rpc)
    target_precompile_headers(${target} REUSE_FROM rpc_headers)
  elseif(hot AND NOT target STREQUAL "common")  # the headers get their flags from `common`
    target_compile_options(${target} PRIVATE -pthread)  # some libraries add it, and the headers must agree
    target_precompile_headers(${target} REUSE_FROM hot_basic_headers)
  endif()
endfunction()
