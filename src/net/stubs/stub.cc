#include "net/stubs/stub.h"

#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/support/client_callback.h>

namespace terrane::stubs {

grpc::Status Caller::Call(const char* path, grpc::ClientContext* context, const Message& request,
                          Message* response) const {
  return grpc::internal::BlockingUnaryCall(channel_.get(), Method(path, Method::NORMAL_RPC), context, request,
                                           response);
}

void Caller::Start(const char* path, grpc::ClientContext* context, const Message* request, Message* response,
                   std::function<void(grpc::Status)> done) const {
  grpc::internal::CallbackUnaryCall(channel_.get(), Method(path, Method::NORMAL_RPC), context, request, response,
                                    std::move(done));
}

}  // namespace terrane::stubs
