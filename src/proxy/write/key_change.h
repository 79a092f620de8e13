// An update that changes the shard key deletes its document and inserts it again, perhaps on another shard. Outside of
// transactions the shard refuses that. The proxy then runs the update as a transaction of its own.
//
// The outcome lies under the old key and the update's RetryId. So a repeated update finds it, and changes nothing again.
#pragma once

#include <functional>

#include "proxy/statement.h"
#include "proxy/write/selection_call.h"

namespace terrane::proxy {

// The counts of an update, and the document that it returns.
using UpdateDone = std::function<void(absl::StatusOr<v1::RetryRecord>)>;
// Sends the update once, in the transaction of the context's call if it has one.
using SendUpdate = std::function<void(const StatementContext&, UpdateDone)>;

bool NeedsKeyChange(const StatementContext& context, const absl::Status& answer);

// Call it after such an answer. `key` is what the update's filter names; its id may be empty.
void RunKeyChange(StatementContext context, const v1::RetryId& retry, const v1::DocumentId& key,
                  const absl::Status& answer, SendUpdate send, UpdateDone done);

// The same for the request of a call that has ended.
template <typename Request, typename Response>
void RunKeyChange(const StatementContext& context, const Request& request, ShardMethod<Request, Response> method,
                  const absl::Status& answer, UpdateDone done) {
  using Call = ShardCall<Request, Response>;
  SendUpdate send = [request, method](const StatementContext& where, UpdateDone then) {
    const auto call = std::make_shared<Call>(where.environment->calls, where.Scope(), request.key().shard_key(),
                                             /*write=*/true, method);
    call->request = request;
    call->then = [then = std::move(then)](CallEnd, const absl::Status& status, Call& ended) {
      if (!status.ok()) return then(status);
      v1::RetryRecord counts;
      counts.set_matched(ended.response.matched());
      counts.set_modified(ended.response.modified());
      counts.set_upserted_id(ended.response.upserted_id());
      if (ended.response.has_answer()) *counts.mutable_answer() = ended.response.answer();
      then(std::move(counts));
    };
    StartSelection(where, call, method);
  };
  RunKeyChange(context, request.retry(), request.key(), answer, std::move(send), std::move(done));
}

}  // namespace terrane::proxy
