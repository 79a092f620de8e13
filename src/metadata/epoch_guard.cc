#include "metadata/epoch_guard.h"

#include "common/base/status.h"
#include "common/limits/blank_service.h"

namespace terrane::metadata {

absl::Status EpochGuard::CheckEpoch(uint32_t known) {
  const auto [own, is_blank] =
      machine_.Read([](const State& state) { return std::pair(state.epoch(), state.IsBlank()); });
  if (known > own && is_blank) NoteFormerClient();
  MutexLock lock(mutex_);
  const bool is_news = known > own && !is_blank && !std::exchange(is_replaced_, true);
  const bool is_replaced = is_replaced_;
  lock.unlock();
  if (is_news && on_replaced_) on_replaced_(known);
  return is_replaced ? Unavailable("this metadata service was replaced by a rebuilt one") : CheckHasData();
}

void EpochGuard::NoteFormerClient(const std::vector<std::string>& endpoints) {
  if (!machine_.Read([](const State& state) { return state.IsBlank(); })) return;
  const MutexLock lock(mutex_);
  has_former_clients_ = true;
  endpoints_.insert(endpoints.begin(), endpoints.end());
}

absl::Status EpochGuard::CheckHasData() const {
  if (const MutexLock lock(mutex_); !has_former_clients_) return absl::OkStatus();
  if (!machine_.Read([](const State& state) { return state.IsBlank(); })) return absl::OkStatus();
  return Unavailable(kServiceIsBlank);
}

std::vector<std::string> EpochGuard::EndpointsOfFormerClients() const {
  const MutexLock lock(mutex_);
  return {endpoints_.begin(), endpoints_.end()};
}

void EpochGuard::BeginAsking() {
  const MutexLock lock(mutex_);
  is_asking_ = true;
}

void EpochGuard::EndAsking() {
  const MutexLock lock(mutex_);
  is_asking_ = false;
  asked_.notify_all();
}

absl::Status EpochGuard::AwaitAnswersOfShards(MonotonicTime deadline) const {
  MutexLock lock(mutex_);
  const auto has_asked = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !is_asking_; };
  if (asked_.wait_for(lock, deadline - Clock::System()->Now(), has_asked)) return absl::OkStatus();
  return Unavailable("the metadata leader still asks the shards whether it was replaced");
}

}  // namespace terrane::metadata
