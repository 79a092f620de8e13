#include "proxy/write/modify_many_statement.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "common/status.h"
#include "proxy/write/find_first.h"

namespace terrane::proxy {
namespace {

using ModifyWalk = PageWalk<v1::ShardModifyManyRequest, v1::ShardModifyManyResponse>;
using ProgressDone = std::function<void(absl::Status, StatementProgress)>;

constexpr int kParallelWalks = 4;
constexpr std::chrono::seconds kStep{1};

class ModifyMany : public std::enable_shared_from_this<ModifyMany> {
 public:
  ModifyMany(StatementContext context, Modification modification, MonotonicTime answer_by, ProgressDone done)
      : context_(std::move(context)), m_(std::move(modification)), answer_by_(answer_by), done_(std::move(done)) {}

  void Start() {
    FindBusyPieces(context_, m_, [self = shared_from_this()](std::deque<WalkPiece> busy) {
      self->Continue({.left = std::move(busy)});
    });
  }

  void Continue(StatementProgress from) {
    result_ = std::move(from.result);
    alone_ = from.failed;
    const auto map = context_.environment->calls->table->Get();
    for (std::deque<WalkPiece>& pieces : CutByChunks(*map, context_.collection->id, std::move(from.left))) {
      waiting_.push_back(std::move(pieces));
    }
    running_ = 1;  // counts this function
    Walk();
    if (!alone_) WalkSideBySide();
    Ended();
  }

 private:
  // REQUIRES: mutex_. A step does at least one page; otherwise a statement might never end.
  bool Over() const { return !status_.ok() || (any_page_ && context_.clock().Now() >= answer_by_); }

  void WalkSideBySide() {
    for (int i = 1; i < kParallelWalks; ++i) Walk();
  }

  // Starts a walk over the next pieces, if there are any.
  void Walk() {
    std::deque<WalkPiece> pieces;
    {
      std::lock_guard lock(mutex_);
      if (waiting_.empty() || Over()) return;
      pieces = std::move(waiting_.front());
      waiting_.pop_front();
      ++running_;
    }
    auto walk = std::make_shared<ModifyWalk>(
        context_.environment->calls, context_.collection->id, [context = context_] { return context.NextDeadline(); },
        context_.caller, /*write=*/true, kModifyMany);
    walk->pieces = std::move(pieces);
    walk->writer = context_.writer;
    walk->prepare = [self = shared_from_this()](v1::ShardModifyManyRequest& page) {
      page.set_kind(self->m_.kind);
      page.set_filter(self->m_.filter);
      page.set_update(self->m_.update);
      *page.mutable_retry() = self->m_.retry;
      page.set_durable(self->m_.durable);
      page.set_now_ms(self->m_.plan.now_ms);
      *page.mutable_search() = self->m_.search;
    };
    walk->page = [self = shared_from_this()](v1::ShardModifyManyResponse& page, const ModifyWalk::GoOn& go_on) {
      go_on(self->Page(page));
    };
    // The walk releases this function when it calls it.
    walk->end = [self = shared_from_this(), walk](const absl::Status& status) {
      self->WalkEnded(status, std::move(walk->pieces));
    };
    walk->Start();
  }

  // Returns whether to continue the walk.
  bool Page(const v1::ShardModifyManyResponse& page) {
    bool widen = false;
    {
      std::lock_guard lock(mutex_);
      result_.matched += page.matched();
      result_.modified += page.modified();
      result_.deleted += page.deleted();
      any_page_ = true;
      widen = std::exchange(alone_, false);
      if (Over()) return false;
    }
    if (widen) WalkSideBySide();
    return true;
  }

  // A next step would not meet such an error again, but only an aborted transaction.
  bool AbortsTransaction(const absl::Status& status) const {
    return absl::IsInvalidArgument(status) && context_.caller != nullptr && context_.caller->attachment() != nullptr;
  }

  void WalkEnded(const absl::Status& status, std::deque<WalkPiece> left) {
    {
      std::lock_guard lock(mutex_);
      if (status_.ok() && !status.ok()) {
        status_ = status;
        failed_ = std::move(left.front());
        left.pop_front();
      }
      // Other walks may already have reported the abort that this error has caused.
      if (AbortsTransaction(status)) status_ = status;
      std::move(left.begin(), left.end(), std::back_inserter(left_));
    }
    Walk();
    Ended();
  }

  void Ended() {
    {
      std::lock_guard lock(mutex_);
      if (--running_ > 0) return;
    }
    // No walk runs any more, so no lock is needed.
    for (std::deque<WalkPiece>& pieces : waiting_) {
      std::move(pieces.begin(), pieces.end(), std::back_inserter(left_));
    }
    if (!status_.ok()) {
      const bool in_steps = answer_by_ != MonotonicTime::max();
      return End(any_page_ && in_steps && !AbortsTransaction(status_) ? absl::OkStatus() : status_);
    }
    if (!left_.empty() || !m_.upsert || result_.matched > 0) return End(absl::OkStatus());
    ModifyOne(context_, m_, [self = shared_from_this()](absl::Status status, ModifyResult upserted) {
      self->result_.matched += upserted.matched;
      self->result_.modified += upserted.modified;
      self->result_.upserted_id = std::move(upserted.upserted_id);
      self->End(std::move(status));
    });
  }

  void End(absl::Status status) {
    StatementProgress progress{std::move(result_), std::move(left_), failed_.has_value()};
    if (failed_) progress.left.push_front(*std::move(failed_));
    std::exchange(done_, nullptr)(std::move(status), std::move(progress));
  }

  const StatementContext context_;
  const Modification m_;
  const MonotonicTime answer_by_;
  ProgressDone done_;

  std::mutex mutex_;  // guards the fields below while several walks run
  int running_ = 0;
  std::deque<std::deque<WalkPiece>> waiting_;  // each is one walk
  std::deque<WalkPiece> left_;                 // left over from walks that were ended early
  ModifyResult result_;
  bool alone_ = false;  // the first walk must finish a page before others start
  bool any_page_ = false;
  absl::Status status_;              // the first error
  std::optional<WalkPiece> failed_;  // the piece where it occurred
};

}  // namespace

void RunModifyMany(StatementContext context, Modification modification, std::optional<StatementProgress> from,
                   MonotonicTime answer_by, ProgressDone done) {
  const auto statement =
      std::make_shared<ModifyMany>(std::move(context), std::move(modification), answer_by, std::move(done));
  from ? statement->Continue(*std::move(from)) : statement->Start();
}

void RunStep(StatementContext context, Modification modification, const StepOptions& options,
             std::function<void(absl::Status, StepAnswer)> done) {
  const CollectionId collection = context.collection->id;
  const Clock& clock = context.clock();
  std::optional<StatementProgress> from;
  if (!options.resume_token.empty()) {
    absl::StatusOr<StatementProgress> resumed =
        IsTokenOf(options.resume_token, context.collection->replaces)
            ? RestartStatement(options.resume_token, clock.Wall(), &modification)
            : ResumeStatement(options.resume_token, collection, options.first_use, clock.Wall(), &modification);
    if (!resumed.ok()) return done(resumed.status(), {});
    from = *std::move(resumed);
  }
  const MonotonicTime now = clock.Now();
  const MonotonicTime answer_by = now + std::min<MonotonicTime>(kStep, (context.deadline - now) / 2);
  auto answer = [collection, modification, &clock, began = from ? from->began : clock.Wall(), done = std::move(done)](
                    absl::Status status, StatementProgress progress) {
    progress.began = began;
    std::string token;
    if (status.ok() && !progress.left.empty()) {
      token = TokenOf(collection, modification, progress, clock.Wall());
    }
    done(std::move(status), {std::move(progress.result), std::move(token)});
  };
  RunModifyMany(std::move(context), std::move(modification), std::move(from), answer_by, std::move(answer));
}

}  // namespace terrane::proxy
