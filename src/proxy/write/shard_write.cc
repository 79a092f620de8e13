#include "proxy/write/shard_write.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/statement_keys.h"
#include "common/limits/feature_level.h"
#include "net/rpc/part_status.h"
#include "proxy/adapters/older_shards.h"
#include "proxy/global/take_values.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {
namespace {

bool IsRenamedWithoutAnswer(const absl::Status& status, const CallScope& scope, const routing::ChunkMap& map) {
  if (rpc::ReasonOf(status) != v1::ErrorDetail::OUTCOME_UNKNOWN || !scope.name_revision) return false;
  const routing::CollectionRoutes* const now = map.FindCollection(scope.collection);
  return now != nullptr &&
         (now->name_revision != scope.name_revision || (scope.omits_arrays && now->may_have_arrays()));
}

}  // namespace

v1::RetryId WriteContext::RetryOf(const v1::WriteStatement& statement) const {
  v1::RetryId retry;
  retry.mutable_session()->assign(session);
  retry.set_statement(statement.number());
  return retry;
}

ShardWrite::ShardWrite(const WriteContext& context) : ShardWrite(context.environment->calls, context.Scope()) {
  request.mutable_session()->assign(context.session);
  request.set_first_open(context.first_open.value_or(0));
  request.set_durable(context.durable);
}

void ShardWrite::AddOther(const routing::ChunkRoute& chunk, const KeyRange& range) {
  v1::Route& other = *request.add_others();
  other.set_copy_id(chunk.copy.value());
  other.set_token(chunk.token.value());
  routing::ToProto(range, other.mutable_range());
}

bool FitsFirstRoute(const v1::ShardWriteRequest& request, const routing::ChunkRoute& route) {
  return std::ranges::all_of(request.statements(), [&route](const v1::WriteStatement& statement) {
    return statement.chunk() != 0 || routing::LiesIn(statement, route.range);
  });
}

Task<absl::StatusOr<bool>> ShardWrite::Send() {
  if (calls->table->Get()->feature_level() < kVersion02Level) co_return co_await SendToOlderShard(this);
  const auto needs_no_plan = [](const v1::WriteStatement& statement) {
    return statement.kind() == v1::WriteStatement::INSERT || statement.of_many() || !statement.listed().empty();
  };
  if (scope.omits_arrays && std::ranges::all_of(request.statements(), needs_no_plan)) scope.omits_arrays = false;
  const auto call = std::make_shared<ShardCall<v1::ShardWriteRequest, v1::ShardWriteResponse>>(
      calls, scope, routing::FirstKeyOf(request.statements(0)), /*write=*/true, kWrite);
  call->request.Swap(&request);
  call->fits = [sent = &call->request](const routing::ChunkRoute& route) { return FitsFirstRoute(*sent, route); };
  absl::StatusOr<bool> was_sent = co_await call->Await();
  call->request.Swap(&request);
  call->response.Swap(&response);
  maybe_applied = call->maybe_applied();
  // Before a list runs in another collection, it looks for its retry records in the renamed one.
  if (!was_sent.ok() && !request.session().empty() &&
      IsRenamedWithoutAnswer(was_sent.status(), scope, *calls->table->Get()))
    co_return NameIsOutdated();
  if (was_sent.value_or(false) && response.results_size() != request.statements_size())
    co_return Internal("the shard has returned a wrong number of results");
  const auto takes_values = [](const v1::WriteResult& result) { return !result.taken().empty(); };
  if (was_sent.value_or(false) && std::ranges::any_of(response.results(), takes_values))
    TERRANE_CO_RETURN_IF_ERROR(co_await TakeValuesOf(scope, &response));
  co_return was_sent;
}

Task<std::optional<Counts>> SendAlone(const WriteContext& context, const v1::WriteStatement& statement) {
  ShardWrite write(context);
  *write.request.add_statements() = statement;
  write.request.mutable_statements(0)->clear_chunk();
  while (true) {
    write.scope.deadline = context.NextDeadline();
    const absl::StatusOr<bool> was_sent = co_await write.Send();
    if (!was_sent.ok()) co_return Counts(was_sent.status());
    if (!*was_sent) co_return std::nullopt;
    v1::WriteResult& result = *write.response.mutable_results(0);
    if (result.done())
      co_return result.code() != 0 ? Counts(rpc::StatusOfPart(result)) : std::move(*result.mutable_counts());
    if (statement.has_progress()) *write.request.mutable_statements(0)->mutable_progress() = result.progress();
  }
}

Task<> InsertForUpdate(const CallEnvironment* calls, CallScope scope, NewDocument made, bool has_moved) {
  ShardWrite write(calls, scope);
  write.request.mutable_route()->set_skips_validator(has_moved);
  SetInsert(std::move(made), write.request.add_statements());
  write.request.mutable_statements(0)->set_made_by_update(true);
  write.request.mutable_statements(0)->set_keeps_id(has_moved);
  const absl::StatusOr<bool> was_sent = co_await write.Send();
  if (!was_sent.ok()) co_return was_sent.status();
  co_return NameDuplicateId(rpc::StatusOfPart(write.response.results(0)), write.request.statements(0).update());
}

}  // namespace terrane::proxy
