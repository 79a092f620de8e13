#include "proxy/route/range_walk.h"

#include <algorithm>

#include "proxy/route/replaced.h"

namespace terrane::proxy {
namespace {

constexpr size_t kShardsAtOnce = 64;

// The requests of a transaction take turns anyway, and none may outlive its statement.
size_t ShardsAtOnce(const CallScope& scope) {
  return scope.caller != nullptr && scope.caller->attachment() != nullptr ? 1 : kShardsAtOnce;
}

}  // namespace

RangeWalk::RangeWalk(Settings settings, bool has_documents, int64_t bytes_ahead)
    : settings_(std::move(settings)),
      has_documents_(has_documents),
      slots_(std::move(settings_.pieces),
             {settings_.skip, settings_.limit, ShardsAtOnce(settings_.scope), bytes_ahead}) {}

void RangeWalk::Next(OnPage then) {
  std::unique_lock lock(mutex_);
  waiting_ = std::move(then);
  Advance(std::move(lock));
}

void RangeWalk::ToEnd(std::function<void(absl::Status)> done) {
  Next([self = shared_from_this(), done = std::move(done)](const absl::StatusOr<RangePage>& page) {
    page.ok() && !page->is_last ? self->ToEnd(done) : done(page.status());
  });
}

void RangeWalk::Stop() {
  std::lock_guard lock(mutex_);
  StopLocked();
}

void RangeWalk::StopLocked() {
  stopped_ = true;
  for (const auto& call : std::exchange(running_, {})) call->Abandon();
}

void RangeWalk::Advance(std::unique_lock<std::mutex> lock) {
  if (waiting_ == nullptr) return;
  const std::shared_ptr<RangeWalk> self = shared_from_this();
  if (std::optional<RangePage> page = error_.ok() ? slots_.Take() : RangePage{.is_last = true}) {
    if (page->is_last) StopLocked();
    const OnPage then = std::exchange(waiting_, nullptr);
    const absl::Status error = error_;
    lock.unlock();
    return error.ok() ? then(*std::move(page)) : then(error);
  }
  std::vector<std::shared_ptr<RoutedCall>> calls;
  for (RangeBatch& batch : slots_.Ask(*settings_.environment->table->Get(), settings_.scope.collection)) {
    settings_.scope.deadline = settings_.deadline();
    running_.push_back(calls.emplace_back(MakeCall(settings_.scope, std::make_shared<RangeBatch>(std::move(batch)))));
  }
  lock.unlock();
  for (const auto& call : calls) call->Start();
}

void RangeWalk::Answered(const RoutedCall* call, RangeBatch& batch, CallEnd how, const absl::Status& status,
                         const std::function<RangeAnswer()>& read) {
  std::unique_lock lock(mutex_);
  if (stopped_) return;
  std::erase_if(running_, [call](const auto& one) { return one.get() == call; });
  // Another answer may have shown meanwhile that the statement began before the resharding.
  const bool may_continue = settings_.scope.may_read_frozen && !call->scope().may_read_frozen;
  if (how == CallEnd::kReplan || (may_continue && IsCollectionReplaced(status))) {
    RangeSlots::Reopen(batch);
  } else if (status.ok()) {
    error_.Update(slots_.Answered(batch, read()));
    settings_.scope.may_read_frozen = has_documents_;
  } else if (!has_documents_ || slots_.IsFirst(batch)) {
    error_.Update(status);
  } else {  // the statement may never need this range
    RangeSlots::Reopen(batch);
    batch.slots[0]->only_first = true;
  }
  Advance(std::move(lock));
}

}  // namespace terrane::proxy
