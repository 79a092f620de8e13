// Changes one document and returns it. Modify and ModifyMany do the work; they store the answer with the retry record.
#include <memory>
#include <utility>

#include "common/status.h"
#include "shard/write/write_operation.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A request to Modify or ModifyMany on behalf of a find-and-modify. Lives until it is answered.
template <typename Request, typename Response>
struct Work {
  explicit Work(const v1::ShardFindAndModifyRequest& from) {
    *request.mutable_route() = from.route();
    request.set_kind(from.kind());
    request.set_filter(from.filter());
    request.set_update(from.update());
    if (from.has_retry()) *request.mutable_retry() = from.retry();
    request.set_durable(from.durable());
    *request.mutable_returned() = from.returned();
    request.set_now_ms(from.now_ms());
    if (from.has_search()) *request.mutable_search() = from.search();
  }
  void Answer(v1::ShardFindAndModifyResponse* to) {
    to->set_matched(response.matched());
    to->set_modified(response.modified());
    to->set_deleted(response.deleted());
    if (response.has_answer()) *to->mutable_answer() = std::move(*response.mutable_answer());
    if (response.has_work()) *to->mutable_work() = std::move(*response.mutable_work());
  }

  Request request;
  Response response;
};
using One = Work<v1::ShardModifyRequest, v1::ShardModifyResponse>;
using First = Work<v1::ShardModifyManyRequest, v1::ShardModifyManyResponse>;

}  // namespace

void WritePath::FindAndModify(CallState call, const v1::ShardFindAndModifyRequest* request,
                              v1::ShardFindAndModifyResponse* response, DoneCallback done) {
  if (absl::Status status = CheckAnswersLevel(*core_); !status.ok()) return done(std::move(status));
  if (request->has_key()) {
    auto work = std::make_shared<One>(*request);
    *work->request.mutable_key() = request->key();
    work->request.set_upsert(request->upsert());
    work->request.set_sort(request->sort());
    work->request.set_sort_key(request->sort_key());
    if (request->has_progress()) *work->request.mutable_progress() = request->progress();
    Modify(std::move(call), &work->request, &work->response,
           [work, response, done = std::move(done)](absl::Status status) {
             if (status.ok()) {
               work->Answer(response);
               response->set_upserted_id(work->response.upserted_id());
               if (work->response.has_progress()) *response->mutable_progress() = work->response.progress();
             }
             done(std::move(status));
           });
    return;
  }
  if (!request->sort().empty()) return done(InvalidArgument("a search in a sort order needs the shard key"));
  auto work = std::make_shared<First>(*request);
  if (request->has_range()) *work->request.mutable_range() = request->range();
  work->request.set_resume(request->resume());
  work->request.set_limit(1);
  work->request.set_only_one(true);
  ModifyMany(std::move(call), &work->request, &work->response,
             [work, response, done = std::move(done)](absl::Status status) {
               if (status.ok()) {
                 work->Answer(response);
                 response->set_resume(work->response.resume());
                 response->set_done(work->response.done());
                 response->set_vanished(work->response.vanished());
               }
               done(std::move(status));
             });
}

}  // namespace terrane::shard
