terrane_library(rpc DEPS frames common stubs gRPC::grpc++_reflection OpenSSL::SSL HOT ALL)
set_source_files_properties(${TERRANE_SERVER_FILES} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
