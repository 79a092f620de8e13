#include "proxy/write/find_and_modify_statement.h"

#include <memory>
#include <string>
#include <utility>

#include "common/status.h"
#include "document/extended_json.h"
#include "proxy/read/find_plan.h"
#include "proxy/route/too_old.h"
#include "proxy/write/change_first.h"
#include "proxy/write/find_first.h"
#include "proxy/write/key_change.h"
#include "proxy/write/keyless_change.h"
#include "proxy/write/selection_call.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

using FindAndModifyCall = ShardCall<v1::ShardFindAndModifyRequest, v1::ShardFindAndModifyResponse>;
using Done = std::function<void(absl::Status)>;

constexpr std::string_view kWhat = "find-and-modify";

// Says which document to return. Returns whether its projection depends on the time of the statement.
absl::StatusOr<bool> PlanReturned(const v1::FindAndModifyRequest& request, std::string_view filter, int64_t now_ms,
                                  v1::ReturnedDocument* returned) {
  returned->set_after(request.return_new());
  TERRANE_ASSIGN_OR_RETURN(PlannedProjection projection,
                           PlanProjection(request.format(), request.projection(), filter, now_ms));
  if (projection.parsed.uses_match() && request.return_new()) {
    return rpc::WithReason(InvalidArgument("projection: a path with $ is the element that the filter has matched, "
                                           "so it cannot be returned with return_new"),
                           v1::ErrorDetail::BAD_FILTER);
  }
  returned->set_projection(std::move(projection.bson));
  return projection.parsed.depends_on_statement();
}

void FillIn(const Modification& m, const v1::ReturnedDocument& returned, v1::ShardFindAndModifyRequest* request) {
  request->set_kind(m.kind);
  request->set_filter(m.filter);
  request->set_update(m.update);
  *request->mutable_retry() = m.retry;
  request->set_durable(m.durable);
  *request->mutable_returned() = returned;
  request->set_now_ms(m.plan.now_ms);
  if (!m.plan.full_key()) *request->mutable_search() = m.search;
}

template <typename ShardResponse>
void Answer(ShardResponse& from, v1::DocumentFormat format, v1::FindAndModifyResponse* to) {
  to->set_matched(from.matched());
  to->set_modified(from.modified());
  to->set_deleted(from.deleted());
  if (!from.upserted_id().empty()) to->set_upserted_id(InFormat(format, std::move(*from.mutable_upserted_id())));
  if (!from.answer().found()) return;
  to->set_found(true);
  to->set_document(InFormat(format, std::move(*from.mutable_answer()->mutable_document())));
}

// Searches all chunks for the first match in a sort order, and changes it by its key. If another write changes it before
// that, searches again. Keeps itself alive.
class SortedChange : public std::enable_shared_from_this<SortedChange> {
 public:
  SortedChange(StatementContext context, Modification modification, v1::ReturnedDocument returned, std::string sort,
               v1::DocumentFormat format, v1::FindAndModifyResponse* response, Done done)
      : context_(std::move(context)),
        modification_(std::move(modification)),
        returned_(std::move(returned)),
        sort_(std::move(sort)),
        format_(format),
        response_(response),
        done_(std::move(done)) {}

  void Search() {
    FindFirst(context_, modification_, sort_,
              [self = shared_from_this()](absl::StatusOr<v1::ShardFindFirstResponse> first) {
                if (!first.ok())
                  return self->done_(NameTooOldShard(first.status(), "find-and-modify with a sort order"));
                if (!first->has_first()) return self->done_(absl::OkStatus());
                self->Change(*std::move(first));
              });
  }

 private:
  void Change(v1::ShardFindFirstResponse first) {
    auto call = std::make_shared<FindAndModifyCall>(context_.environment->calls, context_.Scope(),
                                                    first.first().shard_key(), /*write=*/true, kFindAndModify);
    FillIn(modification_, returned_, &call->request);
    call->request.mutable_key()->Swap(first.mutable_first());
    call->request.set_sort(sort_);
    call->request.set_sort_key(std::move(*first.mutable_sort_key()));
    call->then = [self = shared_from_this()](CallEnd, const absl::Status& status, FindAndModifyCall& call) {
      if (status.ok() && !call.response.has_answer()) return self->Search();
      if (status.ok()) Answer(call.response, self->format_, self->response_);
      self->done_(NameTooOldShard(status, kWhat));
    };
    call->Start();
  }

  const StatementContext context_;
  const Modification modification_;
  const v1::ReturnedDocument returned_;
  const std::string sort_;  // BSON
  const v1::DocumentFormat format_;
  v1::FindAndModifyResponse* const response_;
  const Done done_;
};

void ChangeAndReturn(StatementContext context, Modification m, v1::ReturnedDocument returned, std::string sort,
                     v1::DocumentFormat format, v1::FindAndModifyResponse* response, Done done) {
  if (m.plan.shard_key) {
    auto call = std::make_shared<FindAndModifyCall>(context.environment->calls, context.Scope(), *m.plan.shard_key,
                                                    /*write=*/true, kFindAndModify);
    FillIn(m, returned, &call->request);
    call->request.mutable_key()->set_shard_key(*m.plan.shard_key);
    call->request.mutable_key()->set_id(m.plan.id.value_or(""));
    call->request.set_upsert(m.upsert);
    // An upsert builds its document from the filter.
    if (m.plan.full_key() && !m.upsert) call->request.set_filter(m.plan.filter);
    if (!m.plan.id) call->request.set_sort(std::move(sort));
    call->then = [context, response, format, done = std::move(done)](CallEnd, const absl::Status& status,
                                                                     FindAndModifyCall& call) {
      if (NeedsKeyChange(context, status)) {
        return RunKeyChange(context, call.request, kFindAndModify, status, [=](absl::StatusOr<v1::RetryRecord> counts) {
          if (counts.ok()) Answer(*counts, format, response);
          done(counts.status());
        });
      }
      if (status.ok()) Answer(call.response, format, response);
      done(NameTooOldShard(status, kWhat));
    };
    return StartSelection(context, call, kFindAndModify);
  }

  std::shared_ptr<SortedChange> sorted;
  if (!sort.empty() && !m.upsert)
    sorted = std::make_shared<SortedChange>(context, m, returned, sort, format, response, done);
  if (context.collection->unsharded && (m.upsert || sorted != nullptr)) {
    v1::ShardModifyRequest options;
    *options.mutable_returned() = std::move(returned);
    options.set_sort(std::move(sort));
    return ModifyUnsharded(
        context, m, std::move(options),
        [sorted, response, format, done = std::move(done)](const absl::Status& status, auto& changed) {
          if (absl::IsUnimplemented(status) && sorted != nullptr) return sorted->Search();  // an older shard
          if (status.ok()) Answer(changed, format, response);
          done(status);
        });
  }
  if (sorted != nullptr) return sorted->Search();

  v1::ShardFindAndModifyRequest change;
  FillIn(m, returned, &change);
  auto answer = [response, format, done = std::move(done)](const absl::Status& status, auto& page) {
    Answer(page, format, response);
    done(NameTooOldShard(status, kWhat));
  };
  using Change = ChangeFirst<v1::ShardFindAndModifyRequest, v1::ShardFindAndModifyResponse>;
  std::make_shared<Change>(std::move(context), std::move(m), kFindAndModify, std::move(change), std::move(answer))
      ->Start();
}

void ReturnWithCounts(const v1::ReturnedDocument& returned, const std::string& sort, const StatementContext& context,
                      const Modification& m, const UpdateDone& then) {
  const auto response = std::make_shared<v1::FindAndModifyResponse>();
  ChangeAndReturn(context, m, returned, sort, v1::BSON, response.get(), [response, then](const absl::Status& status) {
    v1::RetryRecord counts;
    counts.set_matched(response->matched());
    counts.set_modified(response->modified());
    counts.set_deleted(response->deleted());
    counts.set_upserted_id(response->upserted_id());
    counts.mutable_answer()->set_found(response->found());
    counts.mutable_answer()->set_document(std::move(*response->mutable_document()));
    status.ok() ? then(std::move(counts)) : then(status);
  });
}

}  // namespace

absl::StatusOr<Modification> PlanFindAndModify(const OpenCollection& collection,
                                               const v1::FindAndModifyRequest& request, int64_t now_ms) {
  v1::ShardModifyRequest::Kind kind = v1::ShardModifyRequest::UPDATE;
  switch (request.change_case()) {
    case v1::FindAndModifyRequest::kUpdate:
      break;
    case v1::FindAndModifyRequest::kReplacement:
      kind = v1::ShardModifyRequest::REPLACE;
      break;
    case v1::FindAndModifyRequest::kRemove:
      kind = v1::ShardModifyRequest::DELETE;
      if (!request.remove()) return InvalidArgument("remove must be true if it is set");
      if (request.return_new()) return InvalidArgument("remove leaves no document that return_new could return");
      if (request.upsert()) return InvalidArgument("remove and upsert exclude each other");
      break;
    case v1::FindAndModifyRequest::CHANGE_NOT_SET:
      return InvalidArgument("there is no change; set update, replacement or remove");
  }
  const std::string& change = kind == v1::ShardModifyRequest::REPLACE ? request.replacement() : request.update();
  return PlanModification(collection, kind, request.format(), request.filter(), change, false, request.upsert(), now_ms,
                          /*can_sort=*/true);
}

void RunFindAndModify(StatementContext context, Modification m, const v1::FindAndModifyRequest& request,
                      v1::FindAndModifyResponse* response, Done done) {
  if (!IsKeyless(context, m) && MustFindEarlierChange(context, m)) {
    return FindEarlierChange(context, std::move(m),
                             [context, &request, response, done = std::move(done)](absl::StatusOr<Modification> known) {
                               known.ok() ? RunFindAndModify(context, *std::move(known), request, response, done)
                                          : done(known.status());
                             });
  }
  v1::ReturnedDocument returned;
  const int64_t now_ms = m.plan.now_ms != 0 ? m.plan.now_ms : context.NowMs();
  const absl::StatusOr<bool> timed = PlanReturned(request, m.filter, now_ms, &returned);
  if (!timed.ok()) return done(timed.status());
  if (*timed) m.plan.now_ms = now_ms;
  absl::StatusOr<std::string> order = PlanSort(request.format(), request.sort(), m.filter, m.plan);
  if (!order.ok()) return done(order.status());
  std::string sort = *std::move(order);

  if (m.plan.shard_key || context.collection->unsharded)
    return ChangeAndReturn(std::move(context), std::move(m), std::move(returned), std::move(sort), request.format(),
                           response, std::move(done));
  const auto keyless = [=, format = request.format()] {
    RunKeyless(context, m, returned, std::bind_front(ReturnWithCounts, returned, sort),
               [=](absl::StatusOr<v1::RetryRecord> counts) {
                 if (counts.ok()) Answer(*counts, format, response);
                 done(counts.status());
               });
  };
  if (IsKeyless(context, m)) return keyless();
  ChangeAndReturn(context, std::move(m), std::move(returned), std::move(sort), request.format(), response,
                  [=](const absl::Status& status) { NeedsKeyless(context, status) ? keyless() : done(status); });
}

}  // namespace terrane::proxy
