// Calls a method of Terrane's services that is known only by the type of its request. Includes gRPC.
#pragma once

#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>

#include <functional>
#include <string>

namespace terrane::rpc {

// The first method in the request's proto file that takes it. Null: there is none.
const google::protobuf::MethodDescriptor* MethodTaking(const google::protobuf::Message& request);

// Both block. UNIMPLEMENTED: no method takes the request and gives this kind of response.
grpc::Status CallMethod(grpc::Channel* channel, grpc::ClientContext* context, const google::protobuf::Message& request,
                        google::protobuf::Message* response);
// Reads each message of the stream into `part`, and calls `take`. If that returns false, the call is cancelled.
grpc::Status ReadMethod(grpc::Channel* channel, grpc::ClientContext* context, const google::protobuf::Message& request,
                        google::protobuf::Message* part, const std::function<bool()>& take);

// Gives a request that has an empty field `request_id` a random one, so that it can be repeated.
void FillRequestId(google::protobuf::Message* request);

}  // namespace terrane::rpc
