terrane_library(rpc DEPS frames common proto_services gRPC::grpc++ gRPC::grpc++_reflection OpenSSL::SSL)
set_source_files_properties(${TERRANE_SERVER_FILES} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
