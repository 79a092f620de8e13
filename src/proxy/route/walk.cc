#include "proxy/route/walk.h"

#include <algorithm>
#include <mutex>

#include "proxy/route/replaced.h"

namespace terrane::proxy {

// The requests of a transaction take turns anyway, and none may outlive its statement.
size_t Walk::Settings::ShardsAtOnce() const {
  constexpr size_t kMost = 64;
  return scope.caller != nullptr && scope.caller->attachment() != nullptr ? 1 : kMost;
}

void Walk::Advance(const Room& room, OnPage then) {
  mutex_.lock();
  room_ = room;
  waiting_ = std::move(then);
  AdvanceAndUnlock();
}

int64_t Walk::BytesAhead() {
  const MutexLock lock(mutex_);
  return order_->BytesAhead();
}

void Walk::Stop() {
  MutexLock lock(mutex_);
  StopLocked();
}

void Walk::StopLocked() {
  stopped_ = true;
  for (const auto& call : std::exchange(running_, {})) call->Abandon();
}

void Walk::AdvanceAndUnlock() {
  MutexLock lock(mutex_, std::adopt_lock);
  if (waiting_ == nullptr) return;
  const std::shared_ptr<Walk> self = shared_from_this();
  absl::StatusOr<std::optional<WalkPage>> page = error_.ok() ? order_->Take(room_) : error_;
  if (!page.ok() || page->has_value()) {
    if (!page.ok() || (*page)->is_last) StopLocked();
    const OnPage then = std::exchange(waiting_, nullptr);
    lock.unlock();
    return page.ok() ? then(**std::move(page)) : then(page.status());
  }
  const ptrdiff_t started = std::ssize(running_);
  order_->AskShards(*settings_.environment->table->Get(), *this);
  const std::vector<std::shared_ptr<RoutedCall>> calls(running_.begin() + started, running_.end());
  if (calls.size() > 1 && settings_.scope.moment != nullptr) settings_.scope.moment->Choose();
  lock.unlock();
  for (const auto& call : calls) call->Start();
}

void Walk::Answered(const RoutedCall& call, CallEnd how, const absl::Status& status,
                    const std::function<absl::Status(CallEnd)>& take) {
  mutex_.lock();
  if (stopped_) return mutex_.unlock();
  std::erase_if(running_, [&call](const auto& one) { return one.get() == &call; });
  // Another answer may have shown meanwhile that the statement began before the resharding.
  const bool may_continue = settings_.scope.may_read_frozen && !call.scope().may_read_frozen;
  error_.Update(take(may_continue && IsCollectionReplaced(status) ? CallEnd::kReplan : how));
  AdvanceAndUnlock();
}

}  // namespace terrane::proxy
