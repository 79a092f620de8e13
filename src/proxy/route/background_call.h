// A call to a shard that no client waits for. This header includes gRPC.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "proxy/route/routed_call.h"

namespace terrane::proxy {

// Calls then(absl::StatusOr<Response>) once, perhaps during this call. A proxy that stops waits for it.
template <typename Request, typename Response, typename Then>
void CallInBackground(const CallEnvironment* calls, const std::string& shard, ShardMethod<Request, Response> method,
                      Request request, std::chrono::nanoseconds timeout, Then then) {
  using Call = ShardCall<Request, Response>;
  if (!calls->in_flight->BeginAbandoned()) return then(Unavailable("this proxy is shutting down"));
  const auto call = std::make_shared<Call>(calls, CallScope{CollectionId(), calls->clock->Now() + timeout}, "",
                                           /*write=*/false, method);
  call->SendTo(shard);
  call->request = std::move(request);
  call->then = [calls, then = std::move(then)](CallEnd, const absl::Status& status, Call& ended) {
    then(status.ok() ? absl::StatusOr<Response>(std::move(ended.response)) : status);
    calls->in_flight->abandoned().End();
  };
  call->Start();
}

}  // namespace terrane::proxy
