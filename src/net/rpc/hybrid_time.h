// Calls carry hybrid times both ways: the request the greatest time that the caller knows, the answer the greatest that
// the server knows. So what happens later gets a later time, whichever processes take part (common/base/hybrid_clock.h).
//
// Interceptors do it for all calls of a channel and of a server. Times that are too far ahead are ignored. A server leaves
// the times of applications to Admit (admission.h), because their requests may have to wait. Includes gRPC, so include it in
// .cc files only.
#pragma once

#include <grpcpp/support/client_interceptor.h>
#include <grpcpp/support/server_interceptor.h>

#include <map>
#include <memory>
#include <vector>

#include "common/base/hybrid_clock.h"

namespace terrane::rpc {

// Metadata of requests and answers: the time as a decimal number.
inline constexpr const char* kHybridTimeKey = "terrane-time";

// 0: there is none.
uint64_t TimeIn(const std::multimap<grpc::string_ref, grpc::string_ref>& metadata);

// `clock` must outlive all calls. Null: no interceptors.
std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> TimesOfClient(HybridClock* clock);
std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> TimesOfServer(HybridClock* clock);

}  // namespace terrane::rpc
