# What Terrane::client consists of. packaging/ installs it, and ClientOnly.cmake builds it for FetchContent.

# Headers for applications. They include no other headers of Terrane, except those that protoc writes.
set(TERRANE_CLIENT_HEADERS
    client/client.h client/transaction.h
    common/base/key_range.h common/base/status.h common/base/strings.h common/base/units.h document/builder.h
    document/extended_json.h document/filter.h document/object_id.h document/projection.h document/shard_key.h
    document/update.h document/value.h net/rpc/status.h)

# terrane_client_headers(DIRECTORY)
# Copies these headers into DIRECTORY, with the names that applications use: "common/status.h" and "rpc/status.h".
function(terrane_client_headers directory)
  foreach(header ${TERRANE_CLIENT_HEADERS})
    set(source ${PROJECT_SOURCE_DIR}/src/${header})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
    file(READ ${source} text)
    foreach(variable header text)
      string(REPLACE common/base/ common/ ${variable} "${${variable}}")
      string(REPLACE net/rpc/ rpc/ ${variable} "${${variable}}")
    endforeach()
    file(CONFIGURE OUTPUT ${directory}/${header} CONTENT "@text@" @ONLY)
  endforeach()
endfunction()

# The API, what it imports, and the message that carries details of errors.
set(TERRANE_CLIENT_PROTOS access changes cluster common condition documents frames metadata_state nodes placement
    rpc_status transactions)

# Debian's Abseil includes <ciso646>, whose #warning must not stop an application that has -Werror.
set(TERRANE_CLIENT_OPTIONS $<$<COMPILE_LANGUAGE:CXX>:-Wno-error=cpp>)

set(TERRANE_CLIENT_LIBRARIES
    absl::flat_hash_map absl::status absl::statusor absl::str_format absl::strings absl::synchronization absl::time
    gRPC::grpc++ gRPC::grpc++_reflection protobuf::libprotobuf OpenSSL::SSL Threads::Threads)

# Files of src/common and src/net/rpc that log or read settings. The client uses none of them, so applications need neither
# spdlog nor toml++ nor CLI11.
set(TERRANE_SERVER_FILES)
file(GLOB files ${PROJECT_SOURCE_DIR}/src/common/*/*.cc ${PROJECT_SOURCE_DIR}/src/net/rpc/*.cc)
foreach(file ${files})
  file(STRINGS ${file} includes REGEX "^#include \"common/runtime/(command_line|logging|settings_file)\\.h\"")
  if(includes)
    list(APPEND TERRANE_SERVER_FILES ${file})
  endif()
endforeach()
