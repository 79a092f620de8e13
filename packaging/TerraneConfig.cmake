# find_package(Terrane) gives the target Terrane::client.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(absl)
find_dependency(OpenSSL)
find_dependency(Protobuf)
include(${CMAKE_CURRENT_LIST_DIR}/Re2.cmake)
find_dependency(gRPC CONFIG)
include(${CMAKE_CURRENT_LIST_DIR}/TerraneTargets.cmake)
