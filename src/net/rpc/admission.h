// Passes gRPC calls through the gate of their server (net/frames/gate.h). RunUnary and RunStream do it for every handler.
// Includes gRPC.
#pragma once

#include <grpcpp/grpcpp.h>
#include <grpcpp/support/server_interceptor.h>

#include <functional>
#include <memory>
#include <string>

#include "common/base/hybrid_clock.h"
#include "net/frames/gate.h"
#include "net/rpc/headers.h"

namespace terrane::rpc {

// Makes the server note the gate, the method and the request in the context of each call. Add the result to its
// interceptors. A null gate admits all calls. `clock` takes the times of applications, unless it is null.
std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface> GuardCalls(frames::Gate* gate,
                                                                                  HybridClock* clock,
                                                                                  grpc::ServerBuilder* builder);

// Calls `then` with the gate's verdict: during this call, or later on another thread if the gate is not ready or the
// client's time is ahead (HybridClock::ObserveClient).
void Admit(grpc::CallbackServerContext* context, frames::Call* call, const frames::Done& then);
// Runs `then` after the last callback of the call. Only for calls of an rpc::Server, and not on two threads at once.
void AtEndOfCall(grpc::CallbackServerContext* context, std::function<void()> then);
// host:port
std::string AddressOfCaller(const grpc::CallbackServerContext& context);
// For a stream of requests between processes of the cluster.
absl::Status AdmitPeer(grpc::CallbackServerContext* context);

}  // namespace terrane::rpc
