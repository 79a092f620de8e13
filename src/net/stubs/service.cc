#include "net/stubs/service.h"

#include <grpcpp/support/message_allocator.h>

#include <memory>

namespace terrane::stubs {

// A message whose type is known only at run time. gRPC's handler needs a type that it could construct.
struct AnyMessage {
  std::unique_ptr<Service::Message> message;
};

}  // namespace terrane::stubs

template <>
class grpc::SerializationTraits<terrane::stubs::AnyMessage> {
 public:
  static Status Serialize(const terrane::stubs::AnyMessage& any, ByteBuffer* bytes, bool* owns_bytes) {
    return SerializationTraits<google::protobuf::MessageLite>::Serialize(*any.message, bytes, owns_bytes);
  }
  static Status Deserialize(ByteBuffer* bytes, terrane::stubs::AnyMessage* any) {
    return SerializationTraits<google::protobuf::MessageLite>::Deserialize(bytes, any->message.get());
  }
};

namespace terrane::stubs {
namespace {

class MessagesOfCall final : public grpc::MessageHolder<AnyMessage, AnyMessage> {
 public:
  MessagesOfCall(const Service::Message& request, const Service::Message& response) {
    request_.message.reset(request.New());
    response_.message.reset(response.New());
    set_request(&request_);
    set_response(&response_);
  }
  void Release() override { delete this; }

 private:
  AnyMessage request_;
  AnyMessage response_;
};

class UnaryHandler final : public grpc::internal::MethodHandler,
                           private grpc::MessageAllocator<AnyMessage, AnyMessage> {
 public:
  UnaryHandler(Service* service, const Service::Message& request, const Service::Message& response,
               Service::UnaryFunction function)
      : request_(request),
        response_(response),
        inner_([service, function](grpc::CallbackServerContext* context, const AnyMessage* in, AnyMessage* out) {
          return function(service, context, in->message.get(), out->message.get());
        }) {
    inner_.SetMessageAllocator(this);
  }

  // Interceptors get the result, and expect the request itself. The inner handler finds both messages in `handler_data`.
  void* Deserialize(grpc_call* call, grpc_byte_buffer* bytes, grpc::Status* status, void** handler_data) override {
    const auto* const request = static_cast<AnyMessage*>(inner_.Deserialize(call, bytes, status, handler_data));
    return request == nullptr ? nullptr : request->message.get();
  }
  void RunHandler(const HandlerParameter& call) override { inner_.RunHandler(call); }

 private:
  grpc::MessageHolder<AnyMessage, AnyMessage>* AllocateMessages() override {
    return new MessagesOfCall(request_, response_);
  }

  const Service::Message& request_;
  const Service::Message& response_;
  grpc::internal::CallbackUnaryHandler<AnyMessage, AnyMessage> inner_;
};

}  // namespace

void Service::AddUnary(const char* path, const Message& request, const Message& response, UnaryFunction function) {
  AddCallback(path, Method::NORMAL_RPC, new UnaryHandler(this, request, response, function));
}

void Service::AddCallback(const char* path, Method::RpcType type, grpc::internal::MethodHandler* handler) {
  Add(path, type, nullptr);
  MarkMethodCallback(method_count_ - 1, handler);
}

void Service::Add(const char* path, Method::RpcType type, grpc::internal::MethodHandler* handler) {
  AddMethod(new grpc::internal::RpcServiceMethod(path, type, handler));
  ++method_count_;
}

grpc::Status Service::Unimplemented() {
  return {grpc::StatusCode::UNIMPLEMENTED, ""};
}

}  // namespace terrane::stubs
