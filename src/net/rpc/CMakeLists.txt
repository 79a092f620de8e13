terrane_library(rpc DEPS frames common stubs gRPC::grpc++_reflection OpenSSL::SSL HOT)
set_source_files_properties(${TERRANE_SERVER_FILES} PROPERTIES UNITY_GROUP for_servers)
