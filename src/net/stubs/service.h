// The server's side of the generated stubs (cmake/WriteStubs.cmake). gRPC's own stubs instantiate a handler for each
// method. Here all unary methods share one.
#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/codegen/server_callback_handlers.h>
#include <grpcpp/impl/rpc_service_method.h>
#include <grpcpp/impl/service_type.h>
#include <grpcpp/support/method_handler.h>

namespace terrane::stubs {

// The base of each generated service. Its constructor adds the methods in the order of the proto file. Their paths must
// outlive the service.
class Service : public grpc::Service {
 public:
  using Message = google::protobuf::MessageLite;
  // Casts the service and the messages to their own types, and calls the method.
  using UnaryFunction = grpc::ServerUnaryReactor* (*)(Service*, grpc::CallbackServerContext*, const Message*, Message*);

 protected:
  using Method = grpc::internal::RpcMethod;

  // Each call gets new messages of the same types as `request` and `response`, which must outlive the service.
  void AddUnary(const char* path, const Message& request, const Message& response, UnaryFunction function);

  // Takes the handler, which uses gRPC's callback API.
  void AddCallback(const char* path, Method::RpcType type, grpc::internal::MethodHandler* handler);

  // For methods that keep one of gRPC's threads until they return.
  template <typename Self, typename Request, typename Response>
  void AddBlocking(const char* path, grpc::Status (Self::*method)(grpc::ServerContext*, const Request*, Response*)) {
    using Handler = grpc::internal::RpcMethodHandler<Self, Request, Response, Message, Message>;
    Add(path, Method::NORMAL_RPC, new Handler(method, static_cast<Self*>(this)));
  }
  template <typename Self, typename Request, typename Response>
  void AddBlocking(const char* path,
                   grpc::Status (Self::*method)(grpc::ServerContext*, const Request*, grpc::ServerWriter<Response>*)) {
    using Handler = grpc::internal::ServerStreamingHandler<Self, Request, Response>;
    Add(path, Method::SERVER_STREAMING, new Handler(method, static_cast<Self*>(this)));
  }
  template <typename Self, typename Request, typename Response>
  void AddBlocking(const char* path,
                   grpc::Status (Self::*method)(grpc::ServerContext*, grpc::ServerReader<Request>*, Response*)) {
    using Handler = grpc::internal::ClientStreamingHandler<Self, Request, Response>;
    Add(path, Method::CLIENT_STREAMING, new Handler(method, static_cast<Self*>(this)));
  }

  // The answer of a blocking method that the service does not override.
  static grpc::Status Unimplemented();

 private:
  void Add(const char* path, Method::RpcType type, grpc::internal::MethodHandler* handler);

  int method_count_ = 0;
};

}  // namespace terrane::stubs
