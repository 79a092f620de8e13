#include <memory>
#include <string>
#include <utility>

#include "common/status.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/page_walk.h"

namespace terrane::proxy {
namespace {

using GetCall = ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>;
using ScanWalk = PageWalk<v1::ShardScanRequest, v1::ShardScanResponse>;
using Done = std::function<void(absl::Status)>;

// Request and response are valid until `done` is called. Each function below calls it last.
struct FindOne {
  StatementContext context;
  const v1::FindOneRequest* request;
  v1::FindOneResponse* response;
  Done done;

  void Found(std::string document) const {
    response->set_found(true);
    response->set_document(InFormat(request->format(), std::move(document)));
  }
};

void Get(FindOne find, FindPlan plan) {
  auto call = std::make_shared<GetCall>(find.context.environment->calls, find.context.Scope(), *plan.keys.shard_key,
                                        /*write=*/false, kGet);
  *call->request.mutable_key()->mutable_shard_key() = *std::move(plan.keys.shard_key);
  *call->request.mutable_key()->mutable_id() = *std::move(plan.keys.id);
  *call->request.mutable_filter() = std::move(plan.keys.filter);
  *call->request.mutable_projection() = std::move(plan.projection);
  *call->request.mutable_read() = find.request->read();
  call->request.set_now_ms(plan.keys.now_ms);
  call->then = [find = std::move(find)](CallEnd, const absl::Status& status, GetCall& call) {
    if (status.ok() && call.response.found()) find.Found(std::move(*call.response.mutable_document()));
    find.done(status);
  };
  call->Start();
}

void Search(FindOne find, FindPlan plan) {
  const CollectionId collection = find.context.collection->id;
  auto walk = std::make_shared<ScanWalk>(
      find.context.environment->calls, collection, [deadline = find.context.deadline] { return deadline; },
      find.context.caller, /*write=*/false, kScan);
  walk->pieces = PiecesOf(plan.keys);
  if (!find.request->resume_token().empty()) {
    walk->continues = true;
    absl::Status bad = ResumeWalk(find.request->resume_token(), collection, &walk->pieces, &plan.keys.now_ms);
    if (!bad.ok()) return find.done(std::move(bad));
  }
  auto shared = std::make_shared<const FindOne>(std::move(find));
  const int64_t now_ms = plan.keys.now_ms;
  walk->prepare = [shared, plan = std::move(plan)](v1::ShardScanRequest& page) {
    page.set_filter(plan.filter);
    page.set_projection(plan.projection);
    page.set_limit(1);
    *page.mutable_read() = shared->request->read();
    page.set_now_ms(plan.keys.now_ms);
  };
  const MonotonicTime answer_by =
      shared->request->in_steps() ? shared->context.clock().Now() + kSignOfLife : MonotonicTime::max();
  // The walk owns this function, so the function must not own the walk.
  walk->page = [shared, collection, answer_by, now_ms, walk = walk.get()](v1::ShardScanResponse& page,
                                                                          const ScanWalk::GoOn& go_on) {
    if (page.documents_size() > 0) {
      shared->Found(std::move(*page.mutable_documents(0)));
      return go_on(false);
    }
    const bool answer_now = !walk->pieces.empty() && shared->context.clock().Now() >= answer_by;
    if (answer_now) shared->response->set_resume_token(ResumeTokenOf(collection, walk->pieces, now_ms));
    go_on(!answer_now);
  };
  walk->end = [shared](absl::Status status) { shared->done(std::move(status)); };
  walk->Start();
}

}  // namespace

void RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response, Done done) {
  if (absl::Status gone = FollowToken<v1::ShardScanRequest>(request.resume_token(), &context); !gone.ok())
    return done(std::move(gone));
  absl::StatusOr<FindPlan> plan = PlanFind(context, request);
  if (!plan.ok()) return done(plan.status());
  FindOne find{std::move(context), &request, response, std::move(done)};
  // A filter that names a single document needs one read and no walk. With a resume token it needs a walk, because the
  // search may already be past the document.
  if (plan->keys.full_key() && request.resume_token().empty()) return Get(std::move(find), *std::move(plan));
  Search(std::move(find), *std::move(plan));
}

}  // namespace terrane::proxy
