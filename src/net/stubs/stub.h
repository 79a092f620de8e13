// The client's side of the generated stubs (cmake/WriteStubs.cmake). All unary methods share the same code here.
#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/sync_stream.h>

#include <functional>
#include <memory>
#include <utility>

namespace terrane::stubs {

// Calls methods by their paths, such as "/terrane.v1.Cluster/MoveChunk". A path must outlive its call. Thread-safe.
class Caller {
 public:
  using Message = google::protobuf::MessageLite;

  explicit Caller(std::shared_ptr<grpc::ChannelInterface> channel) : channel_(std::move(channel)) {}

  // Blocks until the call has ended.
  grpc::Status Call(const char* path, grpc::ClientContext* context, const Message& request, Message* response) const;

  // Returns at once. The context and both messages must live until gRPC calls `done`.
  void Start(const char* path, grpc::ClientContext* context, const Message* request, Message* response,
             std::function<void(grpc::Status)> done) const;

  template <typename Response>
  std::unique_ptr<grpc::ClientReader<Response>> Read(const char* path, grpc::ClientContext* context,
                                                     const Message& request) const {
    return std::unique_ptr<grpc::ClientReader<Response>>(grpc::internal::ClientReaderFactory<Response>::Create(
        channel_.get(), Method(path, Method::SERVER_STREAMING), context, request));
  }

  // The same through a completion queue, which gets `tag` when the call has started.
  template <typename Response, typename Queue>
  std::unique_ptr<grpc::ClientAsyncReader<Response>> Read(const char* path, grpc::ClientContext* context,
                                                          const Message& request, Queue* queue, void* tag) const {
    return std::unique_ptr<grpc::ClientAsyncReader<Response>>(
        grpc::internal::ClientAsyncReaderFactory<Response>::Create(
            channel_.get(), queue, Method(path, Method::SERVER_STREAMING), context, request, /*start=*/true, tag));
  }

  template <typename Request>
  std::unique_ptr<grpc::ClientWriter<Request>> Write(const char* path, grpc::ClientContext* context,
                                                     Message* response) const {
    return std::unique_ptr<grpc::ClientWriter<Request>>(grpc::internal::ClientWriterFactory<Request>::Create(
        channel_.get(), Method(path, Method::CLIENT_STREAMING), context, response));
  }

 private:
  using Method = grpc::internal::RpcMethod;
  std::shared_ptr<grpc::ChannelInterface> channel_;
};

}  // namespace terrane::stubs
