#include "net/rpc/any_method.h"

#include <memory>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "net/stubs/stub.h"

namespace terrane::rpc {
namespace {

using google::protobuf::Message;

// Such as "/terrane.v1.Cluster/MoveChunk". Empty: there is no fitting method.
std::string PathOfMethod(const Message& request, const Message& response, bool streams) {
  const google::protobuf::MethodDescriptor* const method = MethodTaking(request);
  if (method == nullptr || method->output_type() != response.GetDescriptor() || method->server_streaming() != streams)
    return "";
  return StrCat("/", method->service()->full_name(), "/", method->name());
}

grpc::Status NoMethodFor(const Message& request, const Message& response) {
  return {grpc::StatusCode::UNIMPLEMENTED,
          StrCat("no such method takes a ", request.GetTypeName(), " and gives a ", response.GetTypeName())};
}

}  // namespace

const google::protobuf::MethodDescriptor* MethodTaking(const Message& request) {
  const google::protobuf::FileDescriptor& file = *request.GetDescriptor()->file();
  for (int s = 0; s < file.service_count(); ++s) {
    const google::protobuf::ServiceDescriptor& service = *file.service(s);
    for (int m = 0; m < service.method_count(); ++m) {
      if (service.method(m)->input_type() == request.GetDescriptor()) return service.method(m);
    }
  }
  return nullptr;
}

grpc::Status CallMethod(grpc::Channel* channel, grpc::ClientContext* context, const Message& request,
                        Message* response) {
  const std::string path = PathOfMethod(request, *response, /*streams=*/false);
  if (path.empty()) return NoMethodFor(request, *response);
  return stubs::Caller(channel->shared_from_this()).Call(path.c_str(), context, request, response);
}

grpc::Status ReadMethod(grpc::Channel* channel, grpc::ClientContext* context, const Message& request, Message* part,
                        const std::function<bool()>& take) {
  const std::string path = PathOfMethod(request, *part, /*streams=*/true);
  if (path.empty()) return NoMethodFor(request, *part);
  const auto reader = stubs::Caller(channel->shared_from_this()).Read<Message>(path.c_str(), context, request);
  bool wanted = true;
  while (reader->Read(part)) {
    wanted = wanted && take();
    if (!wanted) context->TryCancel();
  }
  const grpc::Status status = reader->Finish();
  return wanted ? status : grpc::Status::CANCELLED;
}

void FillRequestId(Message* request) {
  const google::protobuf::FieldDescriptor* const id = request->GetDescriptor()->FindFieldByName("request_id");
  if (id != nullptr && request->GetReflection()->GetString(*request, id).empty())
    request->GetReflection()->SetString(request, id, NewUniqueBytes());
}

}  // namespace terrane::rpc
