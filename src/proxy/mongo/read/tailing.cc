#include "proxy/mongo/read/tailing.h"

#include <deque>

#include "document/expression/expression.h"
#include "document/limits.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/server/system_collections.h"
#include "proxy/read/collected_stream.h"
#include "proxy/read/query_plan.h"

namespace terrane::mongo {

// Reads every document once, in the order of insertion, and filters here. So its place also passes those that do not match.
class Tail {
 public:
  Tail(Budget* memory, bool awaits) : awaits_(awaits), memory_(memory) {}

  absl::Status Plan(const proxy::OpenCollection& collection, const v1::FindRequest& find) {
    TERRANE_ASSIGN_OR_RETURN(const std::string filter,
                             collection.FilterOf(v1::BSON, find.filter().empty() ? kEmptyDocument : find.filter()));
    TERRANE_ASSIGN_OR_RETURN(filter_, document::Filter::Parse(filter, now_ms_));
    TERRANE_ASSIGN_OR_RETURN(projection_, proxy::PlanProjection(v1::BSON, find.projection(), filter, now_ms_));
    collation_ = document::Collation::OfFilter(filter);
    skip_ = find.skip();
    if (find.limit() > 0) left_ = find.limit();
    next_.set_collection(find.collection());
    next_.set_sort(Object(document::kInsertionField, 1).Finish());
    next_.set_limit(kPageDocuments);
    return absl::OkStatus();
  }

  // As in MongoDB, a cursor needs a document to stand on.
  bool has_ended() const { return ready_.empty() && (left_ == 0 || last_.empty()); }
  bool awaits() const { return awaits_; }

  // Takes what there is now.
  Task Fill(Command& command, int64_t batch_size, Documents* batch) {
    for (bool more = true;
         more && left_ > 0 && (ready_.empty() || (std::ssize(ready_) < batch_size && bytes_ < kPageBytes));) {
      proxy::CollectedStream stream(kPageBytes);
      const absl::Status read =
          co_await command.Call<v1::FindRequest, proxy::FindStream>(&proxy::DocumentHandlers::Find, next_, &stream);
      if (!stream.is_full()) TERRANE_CO_RETURN_IF_ERROR(read);
      const proxy::FoundPage& page = stream.all;
      if (page.documents.empty()) break;
      more = std::ssize(page.documents) == kPageDocuments || page.documents.bytes() > kPageBytes / 2;
      if (!last_.empty()) TERRANE_CO_RETURN_IF_ERROR(co_await CheckNoneIsLost(command));
      const std::function<absl::Status()> take = [&] { return Take(page); };
      TERRANE_CO_RETURN_IF_ERROR(co_await command.OnWorker(take));
    }
    for (size_t bytes = 0; !ready_.empty() && std::ssize(*batch) < batch_size; ready_.pop_front()) {
      bytes += ready_.front().size() + kBytesOfElement;
      if (!batch->empty() && bytes > document::kMaxDocumentBytes) break;
      bytes_ -= ready_.front().size();
      batch->push_back(std::move(ready_.front()));
    }
    if (memory_.Resize(static_cast<int64_t>(bytes_))) co_return absl::OkStatus();
    co_return Error(Code::kExceededMemoryLimit, "the open cursors of this proxy hold too much memory");
  }

 private:
  static constexpr int kPageDocuments = 1000;
  static constexpr size_t kPageBytes = size_t{1} << 20;
  static constexpr size_t kBytesOfElement = 10;

  // Documents fall out in their order. If the last one that was read is still there, so were all after it.
  Task CheckNoneIsLost(Command& command) const {
    v1::FindOneRequest request;
    v1::FindOneResponse response;
    request.set_collection(next_.collection());
    request.set_filter(last_);
    request.set_projection(Object("_id", 1).Finish());
    TERRANE_CO_RETURN_IF_ERROR(co_await command.Call(&proxy::DocumentHandlers::FindOne, request, &response));
    if (response.found()) co_return absl::OkStatus();
    co_return Error(Code::kCappedPositionLost,
                    "the document at the place of this cursor has fallen out of the capped collection");
  }

  absl::Status Take(const proxy::FoundPage& page) {
    document::Evaluation evaluation(now_ms_, Random::SystemSeed(), collation_);
    for (const std::string_view one : page.documents) {
      TERRANE_ASSIGN_OR_RETURN(const bool matches, filter_.Selects(one));
      if (!matches || left_ == 0 || skip_-- > 0) continue;
      TERRANE_ASSIGN_OR_RETURN(std::string projected, projection_.parsed.Apply(one, filter_, &evaluation));
      bytes_ += ready_.emplace_back(std::move(projected)).size();
      --left_;
    }
    last_ = Object("_id", Object("$eq", FindDirect(page.documents.back(), "_id").value_or(ValueView()))).Finish();
    next_.set_resume_token(page.resume_token);
    return absl::OkStatus();
  }

  const bool awaits_;
  const int64_t now_ms_ = Clock::System()->Wall().count();
  document::Filter filter_;
  document::Collation collation_;
  proxy::PlannedProjection projection_;
  int64_t skip_ = 0;
  int64_t left_ = INT64_MAX;
  v1::FindRequest next_;
  std::string last_;  // a filter for the last document that was read
  std::deque<std::string> ready_;
  size_t bytes_ = 0;  // of ready_
  Budget::Share memory_;
};

Task AnswerWithTail(Command& command, const v1::FindRequest& find, const CursorOptions& options, bool awaits) {
  if (!find.sort().empty() || options.single_batch)
    co_return Error(Code::kBadValue, "a tailable cursor has the order {$natural: 1}, and cannot have singleBatch");
  if (command.transaction != nullptr)
    co_return Error(Code::kInvalidOptions, "a tailable cursor cannot read in a transaction or at a snapshot");
  std::shared_ptr<const proxy::OpenCollection> collection;
  const absl::Status opened = co_await Open(command, IfMissing::kFail, &collection);
  Documents batch;
  if (IsMissingCollection(opened)) {
    TERRANE_CO_RETURN_IF_ERROR(RefuseOplog(command));
    co_return co_await AnswerWithDocuments(command, batch, options);
  }
  TERRANE_CO_RETURN_IF_ERROR(opened);
  if (!collection->pattern.by_insertion())
    co_return Error(Code::kBadValue, "tailable cursor requested on non capped collection ", command.collection);
  const auto cursor = std::make_shared<Cursor>();
  cursor->collection = command.collection;
  cursor->session = command.session;
  cursor->user = command.user();
  cursor->never_expires = options.never_expires;
  cursor->tail = std::make_shared<Tail>(&command.shared.cursor_memory, awaits);
  TERRANE_CO_RETURN_IF_ERROR(cursor->tail->Plan(*collection, find));
  TERRANE_CO_RETURN_IF_ERROR(co_await cursor->tail->Fill(command, options.batch_size, &batch));
  absl::StatusOr<int64_t> id = 0;
  if (!cursor->tail->has_ended()) id = command.shared.cursors.Add(cursor, Clock::System()->Now());
  if (id.ok()) AppendBatch(command, "firstBatch", batch, *id);
  co_return id.status();
}

Task AnswerWithMoreOfTail(Command& command, int64_t id, Tail* tail, int64_t batch_size) {
  static constexpr std::chrono::milliseconds kBetweenLooks(20);
  const MonotonicTime until =
      command.began +
      std::min<MonotonicTime>(command.wait_time.value_or(std::chrono::seconds(1)), std::chrono::minutes(1));
  Documents batch;
  absl::Status status = co_await tail->Fill(command, batch_size, &batch);
  while (status.ok() && batch.empty() && tail->awaits() && !command.cancelled() && Clock::System()->Now() < until) {
    status = co_await CallbackOnLoop([&](const frames::Done& done) {
      command.shared.timer.After(kBetweenLooks, [done] { done(absl::OkStatus()); });
    });
    status = co_await tail->Fill(command, batch_size, &batch);
  }
  const bool stays_open = status.ok() && !tail->has_ended();
  if (stays_open) {
    command.shared.cursors.GiveBack(id, Clock::System()->Now());
  } else {
    command.shared.cursors.Kill(id);
  }
  if (status.ok()) AppendBatch(command, "nextBatch", batch, stays_open ? id : 0);
  co_return IsMissingCollection(status) ? WithCode(status, Code::kQueryPlanKilled) : status;
}

}  // namespace terrane::mongo
