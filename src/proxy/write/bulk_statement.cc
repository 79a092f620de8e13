#include "proxy/write/bulk_statement.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "common/status.h"
#include "proxy/read/find_plan.h"
#include "proxy/route/replaced.h"
#include "proxy/route/router.h"
#include "proxy/route/too_old.h"
#include "proxy/write/bulk_parts.h"
#include "proxy/write/ordered_inserts.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

using BulkCall = ShardCall<v1::ShardBulkRequest, v1::ShardBulkResponse>;

constexpr std::chrono::seconds kBulkStep{1};  // no operation is begun later than this
constexpr int kParallelLanes = 16;
constexpr size_t kCallBytes = 4 << 20;
// A window is the part of the request that is prepared at once. Unordered, its operations run side by side. It ends
// with either of these, so that a call can end in time.
constexpr int kWindowOperations = 1000;
constexpr int kWindowStatements = 64;

class BulkStatement;

// Runs its parts one after another. Keeps itself alive.
class Lane : public std::enable_shared_from_this<Lane> {
 public:
  Lane(std::shared_ptr<BulkStatement> bulk, std::deque<BulkPart> parts)
      : bulk_(std::move(bulk)), parts_(std::move(parts)) {}
  void Next();

 private:
  void SendTogether();
  void RunAlone();
  void Commit(size_t inserts);
  void TakeBack(v1::ShardBulkRequest& request);
  void Failed(int sent, const absl::Status& error);
  void Answered(int sent, const absl::Status& status, v1::ShardBulkResponse& response);
  // Ends the lane, because a resharding has replaced the collection.
  void GiveBack();
  // Returns false if the lane must end here.
  bool Record(const absl::Status& status, v1::BulkResult result);

  const std::shared_ptr<BulkStatement> bulk_;
  std::deque<BulkPart> parts_;
  bool may_commit_ = true;  // no commit of inserts has failed
};

class BulkStatement : public std::enable_shared_from_this<BulkStatement> {
 public:
  BulkStatement(StatementContext context, const v1::BulkWriteRequest& request, v1::BulkWriteResponse* response,
                std::function<void(absl::Status)> done)
      : context_(std::move(context)),
        request_(request),
        response_(response),
        done_(std::move(done)),
        answer_by_(AnswerBy(context_)) {}

  void Run() {
    context_.writer = request_.writer();
    if (request_.operations().empty()) return done_(InvalidArgument("there are no operations"));
    if (absl::Status bad = CheckDurable(request_.durable()); !bad.ok()) return done_(std::move(bad));
    if (request_.has_retry()) {
      if (absl::Status bad = CheckRetryId(request_.retry()); !bad.ok()) return done_(std::move(bad));
      retry_ = request_.retry();
    } else {
      retry_ = context_.environment->session->Take(request_.operations_size());
    }
    results_.resize(static_cast<size_t>(request_.operations_size()));
    RunWindows();
  }

  const StatementContext& context() const { return context_; }
  const v1::BulkWriteRequest& request() const { return request_; }
  const v1::RetryId& retry() const { return retry_; }

  // Whether to begin nothing more. One operation is always done; otherwise a bulk might never end.
  bool Over() {
    std::lock_guard lock(mutex_);
    return any_done_ && !repeats_ && context_.clock().Now() >= answer_by_;
  }

  // Returns false if nothing after this operation may be done.
  bool Record(int index, const absl::Status& status, v1::BulkResult result) {
    result.set_index(index);
    if (!status.ok()) {
      result.Clear();
      result.set_index(index);
      result.set_code(static_cast<int32_t>(status.code()));
      result.set_message(std::string(MessageOf(status)));
      if (auto detail = rpc::DetailOf(status)) *result.mutable_detail() = *std::move(detail);
    }
    std::lock_guard lock(mutex_);
    results_[static_cast<size_t>(index)] = std::move(result);
    any_done_ = true;
    any_success_ = any_success_ || status.ok();
    if (status.ok() || request_.unordered()) return true;
    stopped_ = true;
    return false;
  }
  // An error that does not lie in an operation.
  void RecordCallError(const absl::Status& status) {
    std::lock_guard lock(mutex_);
    if (call_error_.ok() || (Again(status) && !Again(call_error_))) call_error_ = status;
  }
  bool HasCallError() {
    std::lock_guard lock(mutex_);
    return !call_error_.ok();
  }

  // The operations must run in the collection that has replaced this one.
  void RunAgain(const std::deque<BulkPart>& parts) {
    std::lock_guard lock(mutex_);
    for (const BulkPart& part : parts) again_.push_back(part.index);
  }

  // `left`: the first operation that an ordered lane has not begun.
  void LaneEnded(std::optional<int> left = std::nullopt) {
    {
      std::lock_guard lock(mutex_);
      if (left) next_ = *left;
    }
    StartLane();
    {
      std::lock_guard lock(mutex_);
      if (--running_ > 0) return;
    }
    RunWindows();
  }

 private:
  // If the client waits only a short time, the half of it.
  static MonotonicTime AnswerBy(const StatementContext& context) {
    const MonotonicTime now = context.clock().Now();
    return std::min(now + kBulkStep, now + (context.deadline - now) / 2);
  }

  // Whether the application should send the whole call again.
  bool Again(const absl::Status& status) const {
    return request_.has_retry() && (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status));
  }

  // Call it when no lane runs. A window whose lanes all end during this call is followed by the next one here, so that
  // the stack does not grow.
  void RunWindows() {
    repeats_ = false;
    while (again_.empty() && !stopped_ && !Again(call_error_) && next_ < request_.operations_size() && !Over()) {
      if (!RunWindow(PrepareWindow())) return;
    }
    again_.empty() ? End() : RunInSuccessor();
  }

  // Returns whether all lanes have ended.
  bool RunWindow(std::deque<BulkPart> window) {
    waiting_ = Divide(std::move(window));
    running_ = 1;  // counts this function
    for (int i = 0; i < kParallelLanes; ++i) StartLane();
    std::lock_guard lock(mutex_);
    return --running_ == 0;
  }

  // Operations that are done do not run again: one that has found nothing might find what a later one has inserted.
  void RunInSuccessor() {
    Reopen(context_, request_.collection(), [self = shared_from_this()](absl::StatusOr<StatementContext> successor) {
      if (!successor.ok()) return self->done_(successor.status());
      self->context_ = *std::move(successor);
      std::sort(self->again_.begin(), self->again_.end());
      std::deque<BulkPart> window;
      for (const int index : std::exchange(self->again_, {}))
        window.push_back(
            PrepareBulkPart(*self->context_.collection, self->request_, index, self->retry_, self->now_ms_));
      self->repeats_ = true;
      if (self->RunWindow(std::move(window))) self->RunWindows();
    });
  }

  std::deque<BulkPart> PrepareWindow() {
    std::deque<BulkPart> window;
    size_t bytes = 0;
    int statements = 0;
    while (next_ < request_.operations_size() && window.size() < kWindowOperations && statements < kWindowStatements &&
           bytes < kParallelLanes * kCallBytes) {
      bytes += request_.operations(next_).ByteSizeLong();
      window.push_back(PrepareBulkPart(*context_.collection, request_, next_++, retry_, now_ms_));
      if (window.back().statement) ++statements;
    }
    return window;
  }

  // One lane, if the order matters. Otherwise one for each chunk and each statement.
  std::deque<std::deque<BulkPart>> Divide(std::deque<BulkPart> window) const {
    std::deque<std::deque<BulkPart>> lanes;
    if (!request_.unordered()) {
      lanes.push_back(std::move(window));
      return lanes;
    }
    const auto map = context_.environment->calls->table->Get();
    std::map<const routing::ChunkRoute*, std::deque<BulkPart>> chunks;
    for (BulkPart& part : window) {
      if (part.statement) {
        lanes.emplace_back().push_back(std::move(part));
      } else {
        const auto* route =
            part.bad.ok() ? map->Find(context_.collection->id, part.operation.key().shard_key()) : nullptr;
        chunks[route].push_back(std::move(part));
      }
    }
    for (auto& [route, parts] : chunks) lanes.push_front(std::move(parts));
    return lanes;
  }

  void StartLane() {
    std::deque<BulkPart> parts;
    {
      std::lock_guard lock(mutex_);
      if (waiting_.empty()) return;
      parts = std::move(waiting_.front());
      waiting_.pop_front();
      ++running_;
    }
    std::make_shared<Lane>(shared_from_this(), std::move(parts))->Next();
  }

  void End() {
    if (!call_error_.ok() && (Again(call_error_) || !any_success_)) return done_(call_error_);
    for (v1::BulkResult& result : std::span(results_).first(static_cast<size_t>(next_))) {
      *response_->add_results() = std::move(result);
    }
    if (!stopped_ && next_ < request_.operations_size()) response_->set_next(next_);
    done_(absl::OkStatus());
  }

  StatementContext context_;  // changes only while no lane runs
  const v1::BulkWriteRequest& request_;
  v1::BulkWriteResponse* const response_;
  const std::function<void(absl::Status)> done_;
  const MonotonicTime answer_by_;
  const int64_t now_ms_ = context_.NowMs();
  v1::RetryId retry_;  // of the first operation

  std::mutex mutex_;  // guards the fields below while lanes run
  int next_ = 0;      // the first operation that is not in a window yet, or not done
  int running_ = 0;
  std::deque<std::deque<BulkPart>> waiting_;  // lanes of this window
  std::vector<v1::BulkResult> results_;       // by index
  std::vector<int> again_;                    // operations of this window that have met a replaced collection
  // This window repeats operations that may have been applied. A later call might give them other RetryIds.
  bool repeats_ = false;
  bool any_done_ = false;
  bool any_success_ = false;
  bool stopped_ = false;  // an ordered operation has failed
  absl::Status call_error_;
};

bool Lane::Record(const absl::Status& status, v1::BulkResult result) {
  const int index = parts_.front().index;
  parts_.pop_front();
  if (bulk_->Record(index, status, std::move(result))) return true;
  bulk_->LaneEnded(index + 1);
  return false;
}

void Lane::GiveBack() {
  bulk_->RunAgain(parts_);
  bulk_->LaneEnded();
}

void Lane::Next() {
  while (!parts_.empty() && !parts_.front().bad.ok()) {
    if (!Record(absl::Status(parts_.front().bad), {})) return;
  }
  if (parts_.empty()) return bulk_->LaneEnded();
  if (!bulk_->request().unordered() && bulk_->Over()) return bulk_->LaneEnded(parts_.front().index);
  if (parts_.front().statement) return RunAlone();
  const size_t inserts =
      may_commit_ && !bulk_->request().unordered() ? CountInsertsToCommit(bulk_->context(), parts_) : 0;
  inserts > 0 ? Commit(inserts) : SendTogether();
}

void Lane::Commit(size_t inserts) {
  CommitInserts(bulk_->context(), bulk_->retry().session(), parts_, inserts,
                [self = shared_from_this(), inserts](const absl::StatusOr<bool>& committed) {
                  if (!committed.ok()) return self->Failed(static_cast<int>(inserts), committed.status());
                  self->may_commit_ = *committed;
                  for (size_t i = 0; *committed && i < inserts; ++i) {
                    v1::BulkResult result;
                    result.set_inserted_id(
                        InFormat(self->bulk_->request().format(), std::move(self->parts_.front().inserted_id)));
                    self->Record(absl::OkStatus(), std::move(result));
                  }
                  self->Next();
                });
}

void Lane::RunAlone() {
  StatementContext context = bulk_->context();
  // Otherwise one lane after the other would wait for a dead shard.
  if (!bulk_->HasCallError()) context.SetPatience(bulk_->request().operations(parts_.front().index).search());
  RunModification(
      std::move(context), *std::move(parts_.front().statement),
      [self = shared_from_this()](const absl::Status& status, ModifyResult modified) {
        if (IsCollectionReplaced(status)) return self->GiveBack();
        v1::BulkResult result;
        result.set_matched(modified.matched);
        result.set_modified(modified.modified);
        result.set_deleted(modified.deleted);
        if (!modified.upserted_id.empty()) {
          result.set_upserted_id(InFormat(self->bulk_->request().format(), std::move(modified.upserted_id)));
        }
        // Other errors lie in the operation.
        if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)) {
          self->bulk_->RecordCallError(status);
        }
        if (self->Record(status, std::move(result))) self->Next();
      });
}

void Lane::SendTogether() {
  const StatementContext& context = bulk_->context();
  const auto map = context.environment->calls->table->Get();
  const std::string first = parts_.front().operation.key().shard_key();
  const routing::ChunkRoute* route = map->Find(context.collection->id, first);
  auto call = std::make_shared<BulkCall>(context.environment->calls, context.Scope(), first, /*write=*/true, kBulk);
  KeyRange keys{first, first};  // the least and the greatest
  size_t bytes = 0;
  for (BulkPart& part : parts_) {
    const std::string& key = part.operation.key().shard_key();
    const bool is_first = call->request.operations().empty();
    // If the owner is not known, the first one is sent alone, and its call finds the owner.
    if (!part.bad.ok() || part.statement || bytes >= kCallBytes) break;
    if (!is_first && (route == nullptr || !route->range.Contains(key))) break;
    bytes += part.operation.ByteSizeLong();
    keys = {std::min(keys.min, key), std::max(*keys.max, key)};
    call->request.add_operations()->Swap(&part.operation);
  }
  call->request.set_ordered(!bulk_->request().unordered());
  call->request.set_session(bulk_->retry().session());
  call->request.set_durable(bulk_->request().durable());
  call->fits = [keys = std::move(keys)](const routing::ChunkRoute& route) {
    return route.range.Contains(keys.min) && route.range.Contains(*keys.max);
  };
  call->then = [self = shared_from_this()](CallEnd end, const absl::Status& status, BulkCall& call) {
    self->TakeBack(call.request);
    if (end == CallEnd::kReplan) return self->Next();
    if (IsCollectionReplaced(status)) return self->GiveBack();
    self->Answered(call.request.operations_size(), NameTooOldShard(status, "bulk writes"), call.response);
  };
  call->Start();
}

void Lane::TakeBack(v1::ShardBulkRequest& request) {
  for (int i = 0; i < request.operations_size(); ++i) {
    parts_[static_cast<size_t>(i)].operation.Swap(request.mutable_operations(i));
  }
}

void Lane::Failed(int sent, const absl::Status& error) {
  bulk_->RecordCallError(error);
  for (int i = 0; i < sent; ++i) {
    if (!Record(error, {})) return;
  }
  Next();
}

void Lane::Answered(int sent, const absl::Status& status, v1::ShardBulkResponse& response) {
  const bool complete = response.outcomes_size() > 0 && response.outcomes_size() <= sent;
  if (!status.ok()) return Failed(sent, status);
  if (!complete) return Failed(sent, Internal("the shard has returned a wrong number of outcomes"));
  const v1::DocumentFormat format = bulk_->request().format();
  for (v1::ShardBulkResponse::Outcome& outcome : *response.mutable_outcomes()) {
    absl::Status error;
    if (outcome.code() != 0) {
      error = absl::Status(static_cast<absl::StatusCode>(outcome.code()), ToAbsl(outcome.message()));
      if (outcome.has_detail()) error = rpc::WithDetail(error, outcome.detail());
    }
    v1::BulkResult result;
    result.set_matched(outcome.matched());
    result.set_modified(outcome.modified());
    result.set_deleted(outcome.deleted());
    std::string& inserted = parts_.front().inserted_id;
    if (!inserted.empty()) result.set_inserted_id(InFormat(format, std::move(inserted)));
    if (!outcome.upserted_id().empty()) {
      result.set_upserted_id(InFormat(format, std::move(*outcome.mutable_upserted_id())));
    }
    if (!Record(error, std::move(result))) return;
  }
  Next();
}

}  // namespace

void RunBulk(StatementContext context, const v1::BulkWriteRequest& request, v1::BulkWriteResponse* response,
             std::function<void(absl::Status)> done) {
  std::make_shared<BulkStatement>(std::move(context), request, response, std::move(done))->Run();
}

}  // namespace terrane::proxy
