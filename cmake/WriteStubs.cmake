# Writes thin gRPC stubs for the services of a proto file: cmake -DPROTO=FILE -DOUTPUT=PATH -P WriteStubs.cmake
#
# PATH.stubs.h and PATH.stubs.cc have the part of gRPC's generated interface that Terrane uses. They only declare the
# methods and pass them to src/net/stubs, so they are much quicker to compile. For each service there are:
#   Stub             blocking calls, and with async() unary calls with a callback
#   CallbackService  the base of a server
#   Service          the base of a server whose methods block, for fakes in tests
# The classes are in an inline namespace, so that an application can link gRPC's own stubs beside them.
#
# This is a script and no plugin of protoc, so that an application's build needs no further package.
cmake_minimum_required(VERSION 4.4)
cmake_path(GET PROTO STEM stem)
file(READ ${PROTO} text)
string(REGEX REPLACE "//[^\n]*" "" text "${text}")
string(REPLACE ";" "" text "${text}")
string(REGEX MATCHALL "\nservice [^}]*}" services "${text}")

# add(VARIABLE TEMPLATE)
function(add variable template)
  string(CONFIGURE "${template}" filled @ONLY)
  set(${variable} "${${variable}}${filled}" PARENT_SCOPE)
endfunction()

set(name "[A-Za-z0-9]+")
set(method_pattern "rpc (${name})\\((stream )?(${name})\\) returns \\((stream )?(${name})\\)")
set(declarations "")
set(definitions "")
foreach(block ${services})
  string(REGEX MATCHALL "${method_pattern}" methods "${block}")
  string(REGEX REPLACE "${method_pattern}" "" rest "${block}")
  if(NOT rest MATCHES "^\nservice (${name}) {[ \n]*}$" OR block MATCHES "\\(stream ${name}\\) returns \\(stream")
    message(FATAL_ERROR "${PROTO}: each method must have the form `rpc Name(Request) returns (Response);`, "
                        "with at most one stream:${rest}")
  endif()
  string(REGEX REPLACE "^\nservice (${name}).*" "\\1" service "${block}")
  foreach(part stub async callback blocking add_callback add_blocking)
    set(${part} "")
  endforeach()
  foreach(line ${methods})
    string(REGEX MATCH "${method_pattern}" line "${line}")
    set(method ${CMAKE_MATCH_1})
    set(request ::terrane::v1::${CMAKE_MATCH_3})
    set(response ::terrane::v1::${CMAKE_MATCH_5})
    set(path "\"/terrane.v1.${service}/${method}\"")
    if(CMAKE_MATCH_2)
      add(stub [[
    std::unique_ptr<grpc::ClientWriter<@request@>> @method@(grpc::ClientContext*, @response@*);
]])
      add(callback [[
    virtual grpc::ServerReadReactor<@request@>* @method@(grpc::CallbackServerContext*, @response@*);
]])
      add(blocking [[
    virtual grpc::Status @method@(grpc::ServerContext*, grpc::ServerReader<@request@>*, @response@*) { return Unimplemented(); }
]])
      add(add_callback [[
  AddCallback(@path@, Method::CLIENT_STREAMING, new grpc::internal::CallbackClientStreamingHandler<@request@, @response@>(
      [this](grpc::CallbackServerContext* context, @response@* response) { return this->@method@(context, response); }));
]])
      add(definitions [[
std::unique_ptr<grpc::ClientWriter<@request@>> @service@::Stub::@method@(grpc::ClientContext* context, @response@* response) {
  return async_.caller_.Write<@request@>(@path@, context, response);
}
grpc::ServerReadReactor<@request@>* @service@::CallbackService::@method@(grpc::CallbackServerContext*, @response@*) { return nullptr; }
]])
    elseif(CMAKE_MATCH_4)
      add(stub [[
    std::unique_ptr<grpc::ClientReader<@response@>> @method@(grpc::ClientContext*, const @request@&);
    template <typename Queue>
    auto Async@method@(grpc::ClientContext* context, const @request@& request, Queue* queue, void* tag) {
      return async_.caller_.Read<@response@>(@path@, context, request, queue, tag);
    }
]])
      add(callback [[
    virtual grpc::ServerWriteReactor<@response@>* @method@(grpc::CallbackServerContext*, const @request@*);
]])
      add(blocking [[
    virtual grpc::Status @method@(grpc::ServerContext*, const @request@*, grpc::ServerWriter<@response@>*) { return Unimplemented(); }
]])
      add(add_callback [[
  AddCallback(@path@, Method::SERVER_STREAMING, new grpc::internal::CallbackServerStreamingHandler<@request@, @response@>(
      [this](grpc::CallbackServerContext* context, const @request@* request) { return this->@method@(context, request); }));
]])
      add(definitions [[
std::unique_ptr<grpc::ClientReader<@response@>> @service@::Stub::@method@(grpc::ClientContext* context, const @request@& request) {
  return async_.caller_.Read<@response@>(@path@, context, request);
}
grpc::ServerWriteReactor<@response@>* @service@::CallbackService::@method@(grpc::CallbackServerContext*, const @request@*) { return nullptr; }
]])
    else()
      add(stub [[
    grpc::Status @method@(grpc::ClientContext*, const @request@&, @response@*);
]])
      add(async [[
      void @method@(grpc::ClientContext*, const @request@*, @response@*, std::function<void(grpc::Status)>);
]])
      add(callback [[
    virtual grpc::ServerUnaryReactor* @method@(grpc::CallbackServerContext*, const @request@*, @response@*);
]])
      add(blocking [[
    virtual grpc::Status @method@(grpc::ServerContext*, const @request@*, @response@*) { return Unimplemented(); }
]])
      add(add_callback [[
  AddUnary(@path@, @request@::default_instance(), @response@::default_instance(),
           [](::terrane::stubs::Service* service, grpc::CallbackServerContext* context, const Message* request, Message* response) {
             return static_cast<CallbackService*>(service)->@method@(context, static_cast<const @request@*>(request),
                                                                     static_cast<@response@*>(response));
           });
]])
      add(definitions [[
grpc::Status @service@::Stub::@method@(grpc::ClientContext* context, const @request@& request, @response@* response) {
  return async_.caller_.Call(@path@, context, request, response);
}
void @service@::Stub::Async::@method@(grpc::ClientContext* context, const @request@* request, @response@* response,
                                      std::function<void(grpc::Status)> done) {
  caller_.Start(@path@, context, request, response, std::move(done));
}
grpc::ServerUnaryReactor* @service@::CallbackService::@method@(grpc::CallbackServerContext*, const @request@*, @response@*) { return nullptr; }
]])
    endif()
    add(add_blocking [[
      AddBlocking(@path@, &BlockingService::@method@);
]])
  endforeach()
  add(declarations [[
class @service@ final {
 public:
  static constexpr const char* service_full_name() { return "terrane.v1.@service@"; }

  class Stub final {
   public:
    class Async final {
     public:
@async@
     private:
      friend Stub;
      explicit Async(const std::shared_ptr<grpc::ChannelInterface>& channel) : caller_(channel) {}
      ::terrane::stubs::Caller caller_;
    };
    explicit Stub(const std::shared_ptr<grpc::ChannelInterface>& channel) : async_(channel) {}
    Async* async() { return &async_; }
@stub@
   private:
    Async async_;
  };
  static std::unique_ptr<Stub> NewStub(const std::shared_ptr<grpc::ChannelInterface>& channel);

  // A method that is not overridden answers UNIMPLEMENTED.
  class CallbackService : public ::terrane::stubs::Service {
   public:
    CallbackService();
@callback@  };

  // A template, so that only its users compile it.
  template <int>
  class BlockingService : public ::terrane::stubs::Service {
   public:
    BlockingService() {
@add_blocking@    }
@blocking@  };
  using Service = BlockingService<0>;
};

]])
  add(definitions [[
std::unique_ptr<@service@::Stub> @service@::NewStub(const std::shared_ptr<grpc::ChannelInterface>& channel) {
  return std::unique_ptr<Stub>(new Stub(channel));
}
@service@::CallbackService::CallbackService() {
@add_callback@}

]])
endforeach()

# A file that stays the same keeps its time.
file(CONFIGURE OUTPUT ${OUTPUT}.stubs.h @ONLY CONTENT [[
// Generated from @stem@.proto by cmake/WriteStubs.cmake.
#pragma once

#include "net/stubs/service.h"
#include "net/stubs/stub.h"
#include "terrane/v1/@stem@.pb.h"

namespace terrane::v1 {
inline namespace thin {

@declarations@}  // namespace thin
}  // namespace terrane::v1
]])
file(CONFIGURE OUTPUT ${OUTPUT}.stubs.cc @ONLY CONTENT [[
// Generated from @stem@.proto by cmake/WriteStubs.cmake.
#include "terrane/v1/@stem@.stubs.h"

namespace terrane::v1 {
inline namespace thin {

@definitions@}  // namespace thin
}  // namespace terrane::v1
]])
