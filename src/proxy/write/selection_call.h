// A write of one document that one shard chooses. If its search takes long, the shard answers with its progress, and is
// asked again. This header includes gRPC.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "proxy/statement.h"

namespace terrane::proxy {

// Takes the place of call->Start(). The call's `then` gets the last one of the calls.
template <typename Request, typename Response>
void StartSelection(const StatementContext& context, const std::shared_ptr<ShardCall<Request, Response>>& call,
                    ShardMethod<Request, Response> method, v1::SelectionProgress progress = {}) {
  using Call = ShardCall<Request, Response>;
  std::string key;
  if constexpr (requires { call->request.change(); }) {
    *call->request.mutable_change()->mutable_progress() = std::move(progress);
  } else {
    if (!call->request.key().id().empty()) return call->Start();
    key = call->request.key().shard_key();
    *call->request.mutable_progress() = std::move(progress);
  }
  call->then = [context, method, key = std::move(key), then = std::move(call->then)](
                   CallEnd end, const absl::Status& status, Call& ended) {
    if (end != CallEnd::kAnswered || !status.ok() || !ended.response.has_progress()) return then(end, status, ended);
    const auto next = std::make_shared<Call>(context.environment->calls, context.Scope(), key, /*write=*/true, method);
    next->request.Swap(&ended.request);
    next->fits = ended.fits;
    next->then = then;
    StartSelection(context, next, method, ended.response.progress());
  };
  call->Start();
}

}  // namespace terrane::proxy
