// One attempt to send a request to a replica: in a frame if this thread has a connection for them, otherwise by gRPC. If
// the replica does not know the method in frames, because its version is older, the request travels by gRPC too.
// This header includes gRPC.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "net/frames/clients.h"
#include "net/frames/methods.h"
#include "net/rpc/status.h"
#include "net/rpc/unary.h"
#include "proxy/route/shard_links.h"

namespace terrane::proxy {

template <typename Request, typename Response>
using ShardMethod = void (ShardStub::Async::*)(grpc::ClientContext*, const Request*, Response*,
                                               std::function<void(grpc::Status)>);

class Transmission {
 public:
  // `frames`: null for gRPC only. `own`: null, or a gRPC connection for this request alone.
  Transmission(frames::PeerFinder* frames, ShardLink* link, const std::string& endpoint, ShardStub* own,
               MonotonicTime deadline)
      : link_(link), endpoint_(endpoint), own_(own), deadline_(deadline) {
    if (frames != nullptr && own == nullptr) frame_.peer = frames->Find(endpoint);
    if (frame_.peer != nullptr) frame_.call = frame_.peer->NewCall();
  }

  // Calls `then` once, on another thread or on this loop. Request and response must live until then.
  template <typename Request, typename Response>
  void Send(ShardMethod<Request, Response> method, const Request& request, Response* response,
            std::function<void(absl::Status)> then) {
    if (frame_.peer == nullptr || frames::kMethodOf<Request> == 0)
      return SendByGrpc(method, request, response, std::move(then));
    frame_.peer->Call(
        frame_.call, frames::kMethodOf<Request>, request, deadline_,
        [=, this, &request, then = std::move(then)](absl::Status status, const frames::Reply& reply) mutable {
          if (absl::IsUnimplemented(status)) return SendByGrpc(method, request, response, std::move(then));
          if (status.ok() && !reply.MoveTo(response)) status = Internal("the shard's answer cannot be read");
          then(std::move(status));
        });
  }

  // On any thread, until `then` is called.
  void TryCancel() {
    cancelled_ = true;
    grpc::ClientContext* const context = by_grpc_;
    context != nullptr ? context->TryCancel() : frame_.Cancel();
  }

 private:
  template <typename Request, typename Response>
  void SendByGrpc(ShardMethod<Request, Response> method, const Request& request, Response* response,
                  std::function<void(absl::Status)> then) {
    context_.emplace();
    context_->set_deadline(rpc::SystemDeadline(deadline_));
    by_grpc_ = &*context_;
    if (cancelled_) context_->TryCancel();  // before it was there
    const std::shared_ptr<ShardStub> shared = own_ != nullptr ? nullptr : link_->StubOf(endpoint_);
    ShardStub* const stub = own_ != nullptr ? own_ : shared.get();
    (stub->async()->*method)(&*context_, &request, response,
                             [then = std::move(then)](const grpc::Status& s) { then(rpc::FromGrpc(s)); });
  }

  ShardLink* const link_;
  const std::string endpoint_;
  ShardStub* const own_;
  const MonotonicTime deadline_;
  frames::CallHandle frame_;
  std::optional<grpc::ClientContext> context_;
  std::atomic<grpc::ClientContext*> by_grpc_{nullptr};  // context_, once it can be cancelled
  std::atomic<bool> cancelled_{false};
};

}  // namespace terrane::proxy
