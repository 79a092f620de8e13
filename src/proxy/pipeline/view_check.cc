#include "proxy/pipeline/view_check.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "document/key_encoding.h"
#include "net/rpc/transaction_errors.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {
namespace {

// After this time, the metadata service is asked too.
constexpr std::chrono::milliseconds kPatienceWithShardOfView{500};

// Reads a document that does not exist.
Task<> AskShardOfView(const CallEnvironment* calls, NamedView view, const v1::ReadOptions& read,
                      MonotonicTime deadline) {
  using Question = ShardCall<v1::ShardGetRequest, v1::ShardGetResponse>;
  CallScope scope{view.id, std::min<MonotonicTime>(deadline, calls->clock->Now() + kPatienceWithShardOfView)};
  scope.name_revision = view.name_revision;
  const std::string id = document::EncodeId({document::Type::kUndefined, ""});
  const auto question = std::make_shared<Question>(calls, scope, id, /*write=*/false, kGet);
  question->request.mutable_key()->set_shard_key(id);
  question->request.mutable_key()->set_id(id);
  question->request.mutable_read()->set_mode(read.mode());
  question->request.mutable_read()->set_max_staleness_ms(read.max_staleness_ms());
  question->request.mutable_read()->set_or_stale(read.or_stale());
  question->request.mutable_read()->set_nearest(read.mode() == v1::FOLLOWER);
  const absl::StatusOr<bool> answered = co_await question->Await();
  co_return answered.status();
}

Task<> ConfirmView(const CallEnvironment* calls, NamedView view, const v1::ReadOptions& read, MonotonicTime deadline) {
  bool accepts_known = read.or_stale();
  while (true) {
    const absl::Status answer = co_await AskShardOfView(calls, view, read, deadline);
    if (!rpc::IsUnanswered(answer) || IsCollectionReplaced(answer) || calls->in_flight->ended()) co_return answer;
    // The shard has said that the view has changed, or is gone.
    const v1::ErrorDetail::Reason reason = rpc::ReasonOf(answer);
    if (reason == v1::ErrorDetail::STALE_NAME || reason == v1::ErrorDetail::STALE_ROUTE) accepts_known = false;
    const absl::Status refreshed = co_await Callback([&](auto then) {
      accepts_known ? calls->refresher->RefreshUnlessAway(deadline, then) : calls->refresher->Refresh(deadline, then);
    });
    if (refreshed.ok()) {
      const auto map = calls->table->Get();
      const routing::CollectionRoutes* const now = map->FindCollection(view.id);
      co_return now != nullptr && now->name_revision == view.name_revision ? absl::OkStatus() : NameIsOutdated();
    }
    if (calls->clock->Now() >= deadline) co_return Annotate(answer, "the definition of a view cannot be confirmed");
  }
}

}  // namespace

Task<> ConfirmViews(const CallEnvironment* calls, std::vector<NamedView> views, v1::ReadOptions read,
                    MonotonicTime deadline) {
  std::vector<Task<>> running;
  running.reserve(views.size());
  for (const NamedView& view : views) running.push_back(ConfirmView(calls, view, read, deadline));
  absl::Status status;
  for (const Task<>& one : running) {
    const absl::Status confirmed = co_await one;
    status.Update(confirmed);
  }
  co_return status;
}

}  // namespace terrane::proxy
