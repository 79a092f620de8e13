#include <memory>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "proxy/read/by_value.h"
#include "proxy/read/find_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/read/view_reads.h"

namespace terrane::proxy {
namespace {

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
  const StatementContext context = std::move(find.context);
  const v1::ReadOptions& read = find.request->read();
  GetDocument(context, std::move(plan), read,
              [find = std::move(find)](const absl::Status& status, v1::ShardGetResponse& answer) {
                if (status.ok() && answer.found()) find.Found(std::move(*answer.mutable_document()));
                find.done(status);
              });
}

void SearchOn(FindOne find, const std::shared_ptr<Walk>& walk, int64_t now_ms) {
  walk->Next([find = std::move(find), walk, now_ms](absl::StatusOr<WalkPage> page) {
    if (page.ok() && !page->documents.empty()) find.Found(std::string(page->documents[0]));
    if (!page.ok() || page->is_last) return find.done(page.status());
    if (!find.request->in_steps() || find.context.clock().Now() < find.context.began + kSignOfLife)
      return SearchOn(find, walk, now_ms);
    walk->Stop();
    find.response->set_resume_token(ResumeTokenOf(find.context.collection->id, page->rest, now_ms));
    find.done(absl::OkStatus());
  });
}

void Search(FindOne find, FindPlan plan) {
  v1::ShardScanRequest request;
  request.set_filter(std::move(plan.filter));
  request.set_projection(std::move(plan.projection));
  request.set_limit(1);
  *request.mutable_read() = find.request->read();
  if (find.request->has_search()) *request.mutable_search() = find.request->search();
  const auto deadline = [at = find.context.deadline] { return at; };
  const auto walk = OpenScan(find.context, deadline, find.request->resume_token(), std::move(request), &plan.keys);
  if (!walk.ok()) return find.done(walk.status());
  SearchOn(std::move(find), *walk, plan.keys.now_ms);
}

}  // namespace

void RunFindOne(StatementContext context, const v1::FindOneRequest& request, v1::FindOneResponse* response, Done done) {
  if (absl::Status gone = FollowToken<v1::ShardScanRequest>(request.resume_token(), &context); !gone.ok())
    return done(std::move(gone));
  absl::StatusOr<FindPlan> plan = PlanFind(context, request);
  if (!plan.ok()) return done(plan.status());
  const bool has_order =
      request.resume_token().empty() && !PreferredOrder(*context.collection, request.search(), plan->keys).empty();
  const bool is_by_value =
      request.resume_token().empty() && ValueToLookUp(context, plan->keys, request.search(), request.read());
  if (plan->keys.has_near || has_order || is_by_value)
    return FindOneByFind(context, request, response, std::move(done));
  FindOne find{std::move(context), &request, response, std::move(done)};
  // A filter that names a single document needs one read and no walk. With a resume token it needs a walk, because the
  // search may already be past the document.
  if (plan->keys.full_key() && request.resume_token().empty()) return Get(std::move(find), *std::move(plan));
  Search(std::move(find), *std::move(plan));
}

}  // namespace terrane::proxy
