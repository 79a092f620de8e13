// Handlers of unary calls over gRPC's callback API. Includes gRPC, so include it only in the .cc files that implement a
// service.
//
//   grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const GetRequest* request,
//                                 GetResponse* response) override {
//     return rpc::RunUnary(context, &executor_, [=, this](const rpc::Call& call, rpc::Done done) {
//       done(table_.Get(*request, response));     // now, or later from any thread; exactly once
//     });
//   }
//
// Request and response live until `done` is called. Do not use anything of the call after that.
#pragma once

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "net/frames/call.h"
#include "net/rpc/admission.h"
#include "net/rpc/status.h"

namespace terrane::rpc {

using frames::Done;

// Converts gRPC's deadline to our monotonic clock. nullopt: the client gave none.
inline std::optional<MonotonicTime> DeadlineOf(std::chrono::system_clock::time_point deadline) {
  // gRPC's "no deadline" is a time in the far future. So more than a year counts as none.
  const auto left = deadline - std::chrono::system_clock::now();
  if (left > std::chrono::hours(24 * 365)) return std::nullopt;
  return Clock::System()->Now() + std::chrono::duration_cast<std::chrono::nanoseconds>(left);
}
// Converts back, for client contexts.
inline std::chrono::system_clock::time_point SystemDeadline(MonotonicTime deadline) {
  return std::chrono::system_clock::now() +
         std::chrono::duration_cast<std::chrono::system_clock::duration>(deadline - Clock::System()->Now());
}

inline constexpr const char* kResentKey = "terrane-resent";
// Metadata of a stream: for how many milliseconds its client waits for each message.
inline constexpr const char* kStepTimeoutKey = "terrane-step-timeout-ms";

using frames::AnswerTime;
using frames::Call;

// The client's value of kStepTimeoutKey. nullopt: there is none.
inline std::optional<std::chrono::milliseconds> StepTimeoutOf(const grpc::CallbackServerContext& context) {
  const auto& metadata = context.client_metadata();
  const auto found = metadata.find(kStepTimeoutKey);
  int64_t ms = 0;
  if (found == metadata.end() || !absl::SimpleAtoi(std::string(found->second.data(), found->second.size()), &ms) ||
      ms <= 0) {
    return std::nullopt;
  }
  return std::chrono::milliseconds(ms);
}

// Tells the client the id of its request, and how often it was sent again. Call it right before the call ends.
inline void AddTrailers(const Call& call, grpc::CallbackServerContext* context) {
  if (call.resent() > 0) context->AddTrailingMetadata(kResentKey, std::to_string(call.resent()));
  if (call.id() != 0) context->AddTrailingMetadata(kRequestIdKey, frames::RequestIdText(call.id()));
}

namespace internal {

// Calls `run` on the executor if the server's gate admits the call and there is room. Otherwise calls `refuse`.
void AdmitAndRun(grpc::CallbackServerContext* context, Call* call, Executor* executor, Executor::Task run, Done refuse);

}  // namespace internal

// Runs fn(const Call&, Done) on the executor, if the server's gate admits the call. With a null executor it runs in the callback and must not block. If the
// executor is full, answers UNAVAILABLE, and nothing was done.
grpc::ServerUnaryReactor* RunUnary(grpc::CallbackServerContext* context, Executor* executor,
                                   std::function<void(const Call&, Done)> fn);

// For handlers that have their answer when they return: fn(const Call&) -> absl::Status. They may block.
grpc::ServerUnaryReactor* RunBlocking(grpc::CallbackServerContext* context, Executor* executor,
                                      std::function<absl::Status(const Call&)> fn);

}  // namespace terrane::rpc
