# The C++ client alone, for an application that adds this repository to its own build with FetchContent. Nothing here
# changes the flags or options of that build.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(absl REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(Protobuf REQUIRED)
include(${CMAKE_CURRENT_LIST_DIR}/Re2.cmake)
find_package(gRPC CONFIG REQUIRED)
pkg_check_modules(BSON REQUIRED IMPORTED_TARGET libbson-1.0)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
find_path(RAPIDJSON_INCLUDE rapidjson/reader.h REQUIRED)
include(${CMAKE_CURRENT_LIST_DIR}/ClientParts.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/Processor.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/Protos.cmake)

set(generated_dir ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_library(terrane_client STATIC)
add_library(Terrane::client ALIAS terrane_client)
foreach(kind messages stubs grpc_stubs)
  terrane_generate(sources ${kind} ${generated_dir} ${TERRANE_CLIENT_PROTOS})
  target_sources(terrane_client PRIVATE ${sources})
endforeach()
foreach(folder common document net/frames net/stubs net/rpc client)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/${folder}/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/src/${folder}/*.c)
  list(FILTER sources EXCLUDE REGEX "/src/document/(pipeline|text|geo)/")
  list(REMOVE_ITEM sources ${TERRANE_SERVER_FILES})
  target_sources(terrane_client PRIVATE ${sources})
  # Each subfolder is one compilation unit.
  foreach(source ${sources})
    string(REGEX REPLACE ".*/([^/]+)/[^/]+$" "\\1" group ${source})
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endforeach()
set_target_properties(terrane_client PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP POSITION_INDEPENDENT_CODE ON
                                                CXX_EXTENSIONS OFF CXX_SCAN_FOR_MODULES OFF OUTPUT_NAME terrane)
# The headers for applications stay C++20, so that their programs keep compiling.
target_compile_features(terrane_client PRIVATE cxx_std_23 INTERFACE cxx_std_20)
# The application's warnings are not for this code.
target_compile_options(terrane_client PRIVATE -w ${TERRANE_PROCESSOR_OPTIONS} INTERFACE ${TERRANE_CLIENT_OPTIONS})
target_link_libraries(terrane_client PUBLIC ${TERRANE_CLIENT_LIBRARIES}
                                     PRIVATE PkgConfig::BSON re2::re2 PkgConfig::XXHASH)

# The application sees only the headers that are for it.
set(include_dir ${CMAKE_CURRENT_BINARY_DIR}/include)
terrane_client_headers(${include_dir})
target_include_directories(terrane_client PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src ${generated_dir})
target_include_directories(terrane_client SYSTEM INTERFACE ${include_dir} ${generated_dir})
