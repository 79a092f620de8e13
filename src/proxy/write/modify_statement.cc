#include "proxy/write/modify_statement.h"

#include <memory>
#include <utility>

#include "common/error_kind.h"
#include "common/status.h"
#include "document/update/update_request.h"
#include "document/validate.h"
#include "proxy/route/too_old.h"
#include "proxy/write/change_first.h"
#include "proxy/write/find_first.h"
#include "proxy/write/key_change.h"
#include "proxy/write/keyless_change.h"
#include "proxy/write/modify_many_statement.h"
#include "proxy/write/selection_call.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

using ModifyCall = ShardCall<v1::ShardModifyRequest, v1::ShardModifyResponse>;
using ModifyDone = std::function<void(absl::Status, ModifyResult)>;

ModifyResult ResultOf(const absl::Status& status, v1::ShardModifyResponse& response) {
  if (!status.ok()) return {};
  return {.matched = response.matched(),
          .modified = response.modified(),
          .deleted = response.deleted(),
          .upserted_id = std::move(*response.mutable_upserted_id())};
}

void ModifyWithCounts(const StatementContext& context, const Modification& m, const UpdateDone& then) {
  RunModification(context, m, [then](const absl::Status& status, const ModifyResult& result) {
    v1::RetryRecord counts;
    counts.set_matched(result.matched);
    counts.set_modified(result.modified);
    counts.set_deleted(result.deleted);
    counts.set_upserted_id(result.upserted_id);
    status.ok() ? then(counts) : then(status);
  });
}

UpdateDone WithResult(ModifyDone done) {
  return [done = std::move(done)](const absl::StatusOr<v1::RetryRecord>& counts) {
    if (!counts.ok()) return done(counts.status(), {});
    done(absl::OkStatus(), {counts->matched(), counts->modified(), counts->deleted(), counts->upserted_id()});
  };
}

void ModifyFirst(const StatementContext& context, Modification m, ModifyDone done) {
  v1::ShardModifyManyRequest request;
  request.set_kind(m.kind);
  request.set_filter(m.filter);
  request.set_update(m.update);
  request.set_limit(1);
  request.set_only_one(true);
  *request.mutable_retry() = m.retry;
  request.set_durable(m.durable);
  request.set_now_ms(m.plan.now_ms);
  *request.mutable_search() = m.search;
  auto answer = [context, m, done = std::move(done)](const absl::Status& status,
                                                     const v1::ShardModifyManyResponse& page) {
    if (NeedsKeyless(context, status)) return RunKeyless(context, m, std::nullopt, ModifyWithCounts, WithResult(done));
    done(status, {.matched = page.matched(), .modified = page.modified(), .deleted = page.deleted()});
  };
  using Change = ChangeFirst<v1::ShardModifyManyRequest, v1::ShardModifyManyResponse>;
  std::make_shared<Change>(context, std::move(m), kModifyMany, std::move(request), std::move(answer))->Start();
}

absl::Status CheckUpdate(v1::ShardModifyRequest::Kind kind, std::string_view update) {
  if (kind == v1::ShardModifyRequest::DELETE) return absl::OkStatus();
  auto parsed =
      kind == v1::ShardModifyRequest::UPDATE ? document::ParseUpdateRequest(update) : document::Update::Parse(update);
  if (!parsed.ok()) return parsed.status();
  if (kind == v1::ShardModifyRequest::UPDATE && parsed->is_replacement()) {
    return InvalidArgument("the update has no operators such as $set; use replace for a whole document");
  }
  if (kind == v1::ShardModifyRequest::REPLACE) {
    if (!parsed->is_replacement())
      return InvalidArgument("a replacement must not contain operators; use update for them");
    return document::ValidateDocument(update);
  }
  return absl::OkStatus();
}

absl::Status UpsertLacksKey(const OpenCollection& collection) {
  return rpc::WithReason(InvalidArgument("an upsert needs the full shard key ", collection.pattern.ToString(),
                                         " in its filter, each field with one value"),
                         v1::ErrorDetail::SHARD_KEY_MISSING);
}

}  // namespace

absl::StatusOr<Modification> PlanModification(const OpenCollection& collection, v1::ShardModifyRequest::Kind kind,
                                              v1::DocumentFormat format, std::string_view filter,
                                              std::string_view update, bool multi, bool upsert, int64_t now_ms,
                                              bool can_sort) {
  Modification m;
  m.kind = kind;
  m.multi = multi;
  m.upsert = upsert;
  TERRANE_ASSIGN_OR_RETURN(m.filter, collection.FilterOf(format, filter));
  TERRANE_ASSIGN_OR_RETURN(m.plan, PlanFilter(collection.pattern, m.filter, now_ms));
  if (m.plan.has_near && !multi && !can_sort)
    return rpc::WithReason(
        InvalidArgument("$near sorts; change the nearest document with find-and-modify (in the CLI, add --return)"),
        v1::ErrorDetail::BAD_FILTER);
  if (kind == v1::ShardModifyRequest::REPLACE) {
    TERRANE_ASSIGN_OR_RETURN(m.update, ToBson(format, update, "replacement", v1::ErrorDetail::BAD_DOCUMENT));
  } else if (kind == v1::ShardModifyRequest::UPDATE) {
    TERRANE_ASSIGN_OR_RETURN(m.update, ToBson(format, update, "update", v1::ErrorDetail::BAD_UPDATE));
  }
  if (absl::Status bad = CheckUpdate(kind, m.update); !bad.ok()) {
    return rpc::WithReason(
        bad, kind == v1::ShardModifyRequest::REPLACE ? v1::ErrorDetail::BAD_DOCUMENT : v1::ErrorDetail::BAD_UPDATE);
  }
  if (upsert && m.plan.has_expressions) {
    return rpc::WithReason(Invalid(ErrorKind::kMisplacedExpression,
                                   "the filter of an upsert must not contain $expr, because an expression does "
                                   "not say which document to insert"),
                           v1::ErrorDetail::BAD_FILTER);
  }
  if (upsert && !m.plan.shard_key && !collection.unsharded && collection.needs_key) return UpsertLacksKey(collection);
  return m;
}

void ModifyUnsharded(const StatementContext& context, const Modification& m, v1::ShardModifyRequest options,
                     std::function<void(const absl::Status&, v1::ShardModifyResponse&)> done) {
  using UnshardedCall = ShardCall<v1::ShardModifyUnshardedRequest, v1::ShardModifyResponse>;
  auto call = std::make_shared<UnshardedCall>(context.environment->calls, context.Scope(), "", /*write=*/true,
                                              kModifyUnsharded);
  v1::ShardModifyRequest& change = *call->request.mutable_change();
  change = std::move(options);
  change.set_kind(m.kind);
  change.set_filter(m.filter);
  change.set_update(m.update);
  change.set_upsert(m.upsert);
  *change.mutable_retry() = m.retry;
  change.set_durable(m.durable);
  change.set_now_ms(m.plan.now_ms);
  *change.mutable_search() = m.search;
  call->fits = [](const routing::ChunkRoute& route) { return route.range.min.empty() && !route.range.max; };
  call->then = [done = std::move(done)](CallEnd end, const absl::Status& status, UnshardedCall& call) {
    done(end == CallEnd::kReplan ? Unavailable("the collection was sharded meanwhile; send the request again")
                                 : NameTooOldShard(status, "this change of an unsharded collection"),
         call.response);
  };
  StartSelection(context, call, kModifyUnsharded);
}

void ModifyOne(const StatementContext& context, const Modification& m, ModifyDone done) {
  if (IsKeyless(context, m)) return RunKeyless(context, m, std::nullopt, ModifyWithCounts, WithResult(std::move(done)));
  if (!m.plan.shard_key) {
    if (context.writer != 0 && m.upsert && !context.collection->unsharded)
      return done(UpsertLacksKey(*context.collection), {});
    return ModifyUnsharded(context, m, {}, [done = std::move(done)](const absl::Status& status, auto& response) {
      done(status, ResultOf(status, response));
    });
  }
  auto call = std::make_shared<ModifyCall>(context.environment->calls, context.Scope(), *m.plan.shard_key,
                                           /*write=*/true, kModify);
  call->request.mutable_key()->set_shard_key(*m.plan.shard_key);
  call->request.mutable_key()->set_id(m.plan.id.value_or(""));
  call->request.set_kind(m.kind);
  // An upsert builds its document from the filter.
  call->request.set_filter(m.upsert ? m.filter : m.plan.full_key() ? m.plan.filter : m.filter);
  call->request.set_update(m.update);
  call->request.set_upsert(m.upsert);
  *call->request.mutable_retry() = m.retry;
  call->request.set_durable(m.durable);
  call->request.set_now_ms(m.plan.now_ms);
  if (!m.plan.id) *call->request.mutable_search() = m.search;
  call->then = [context, done = std::move(done)](CallEnd, const absl::Status& status, ModifyCall& call) {
    if (!NeedsKeyChange(context, status)) return done(status, ResultOf(status, call.response));
    RunKeyChange(context, call.request, kModify, status, WithResult(done));
  };
  StartSelection(context, call, kModify);
}

void RunModification(StatementContext context, Modification modification, ModifyDone done) {
  if (!modification.multi) {
    if (modification.plan.shard_key || modification.upsert || IsKeyless(context, modification))
      return ModifyOne(context, modification, std::move(done));
    if (!MustFindEarlierChange(context, modification))
      return ModifyFirst(context, std::move(modification), std::move(done));
    return FindEarlierChange(context, std::move(modification),
                             [context, done = std::move(done)](absl::StatusOr<Modification> m) {
                               m.ok() ? ModifyFirst(context, *std::move(m), done) : done(m.status(), {});
                             });
  }
  RunModifyMany(std::move(context), std::move(modification), std::nullopt, MonotonicTime::max(),
                [done = std::move(done)](absl::Status status, StatementProgress progress) {
                  done(std::move(status), std::move(progress.result));
                });
}

}  // namespace terrane::proxy
