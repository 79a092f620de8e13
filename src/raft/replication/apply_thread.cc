#include "raft/replication/apply_thread.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "raft/log_view.h"

namespace terrane::replication {

ApplyThread::ApplyThread(StateMachine* machine, Position applied, uint64_t max_batch_bytes, Callbacks callbacks)
    : machine_(machine),
      max_batch_bytes_(max_batch_bytes),
      callbacks_(std::move(callbacks)),
      passed_(applied),
      applied_(applied.value()) {}

ApplyThread::~ApplyThread() {
  Stop();
}

void ApplyThread::Start() {
  thread_ = std::thread([this] { Run(); });
}

void ApplyThread::PushCommitted(std::vector<raft::Entry> entries, std::vector<PendingProposal> proposals) {
  if (proposals.empty()) {
    // Behind a long way through the log's files, these would only fill the memory.
    std::unique_lock lock(mutex_);
    if (stored_items_ > 0) {
      lock.unlock();
      return PushStored(entries.back().index);
    }
  }
  uint64_t bytes = 0;
  for (const raft::Entry& entry : entries) bytes += raft::Cost(entry);
  const uint64_t queued = queued_bytes_ += bytes;
  const bool awaited = std::any_of(proposals.begin(), proposals.end(), [](const auto& p) { return !p.told; });
  bool wake = false;
  {
    std::lock_guard lock(mutex_);
    if (awaited || queued > kCollectedBytes) hurry_ = true;
    wake = items_.empty() || hurry_;
    items_.push_back({std::move(entries), std::move(proposals), nullptr, bytes});
  }
  if (wake) wake_.notify_one();
}

void ApplyThread::PushStored(Position last) {
  {
    std::lock_guard lock(mutex_);
    hurry_ = true;
    if (items_.empty() || !items_.back().stored) {
      items_.emplace_back();
      ++stored_items_;
    }
    items_.back().stored = last;
  }
  wake_.notify_one();
}

void ApplyThread::Hurry() {
  {
    std::lock_guard lock(mutex_);
    if (std::exchange(hurry_, true)) return;
  }
  wake_.notify_one();
}

void ApplyThread::PushTask(std::function<void()> task) {
  {
    std::lock_guard lock(mutex_);
    hurry_ = true;
    items_.push_back({{}, {}, std::move(task), 0});
  }
  wake_.notify_one();
}

void ApplyThread::WhenApplied(Position position, std::function<void()> task) {
  PushTask([this, position, task = std::move(task)]() mutable {
    if (position <= applied() || held_up_) {
      task();
    } else {
      waiting_.emplace(position, std::move(task));
    }
  });
}

void ApplyThread::HoldUp() {
  held_up_ = true;
  PushTask([this] {
    too_old_ = false;
    RunAllWaiting();
  });
}

void ApplyThread::RunAllWaiting() {
  for (auto& [position, task] : std::exchange(waiting_, {})) task();
}

void ApplyThread::StopApplying() {
  no_more_ = true;
}

void ApplyThread::Stop() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
  // Run the tasks that still wait for a position, and everything that was queued while the thread ended. The tasks see
  // that the log has stopped and answer their callers. Some of them add another task for that, so repeat this until
  // none is left.
  while (true) {
    RunAllWaiting();
    std::unique_lock lock(mutex_);
    if (items_.empty()) break;
    std::vector<Item> rest(std::make_move_iterator(items_.begin()), std::make_move_iterator(items_.end()));
    items_.clear();
    lock.unlock();
    no_more_ = true;
    callbacks_.begin();
    for (Item& item : rest) {
      if (item.task) item.task();
    }
    Drop(std::move(rest));
  }
}

void ApplyThread::SetApplied(Position position) {
  applied_.store(position.value(), std::memory_order_release);
  held_up_ = too_old_ = false;
  if (const Position skipped = std::exchange(passed_, position); skipped > position) {
    std::lock_guard lock(mutex_);
    items_.push_front({.stored = skipped});
    ++stored_items_;
  }
  PushTask([this] { RunDue(); });
}

std::vector<ApplyThread::Item> ApplyThread::TakeLocked() {
  std::vector<Item> items;
  uint64_t bytes = 0;
  const auto is_alone = [](const Item& item) { return item.task || item.stored; };
  while (!items_.empty() && (items.empty() || (!is_alone(items_.front()) && bytes < max_batch_bytes_))) {
    for (const raft::Entry& entry : items_.front().entries) bytes += entry.data.size();
    items.push_back(std::move(items_.front()));
    items_.pop_front();
    if (items.back().stored) --stored_items_;
    if (is_alone(items.back())) break;
  }
  return items;
}

bool ApplyThread::IsFarBehind() const {
  constexpr std::chrono::milliseconds kHarmlessWait(500);
  constexpr double kMostSeconds = 1;
  return static_cast<double>(queued_bytes_) * seconds_per_byte_ > kMostSeconds &&
         std::chrono::steady_clock::now() - batch_pushed_.load() > kHarmlessWait;
}

void ApplyThread::Run() {
  pthread_setname_np(pthread_self(), "apply");
  std::unique_lock lock(mutex_);
  std::chrono::steady_clock::time_point last_batch;
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !items_.empty(); });
    if (items_.empty()) return;  // stop_
    if (waiting_.empty()) wake_.wait_until(lock, last_batch + kPause, [this] { return stop_ || hurry_; });
    std::vector<Item> items = TakeLocked();
    // A task may have been the reason to hurry. It can still be in the queue, after entries or other tasks.
    hurry_ = !items_.empty();
    if (stop_ && items.back().stored) no_more_ = true;  // that could take hours
    lock.unlock();
    callbacks_.begin();
    if (items.back().task) {
      items.back().task();
    } else {
      Handle(std::move(items));
      last_batch = std::chrono::steady_clock::now();
    }
    lock.lock();
  }
}

void ApplyThread::Handle(std::vector<Item> items) {
  if (no_more_) return Drop(std::move(items));
  if (const std::optional<Position> stored = items.back().stored) {
    if (held_up_ && !too_old_) passed_ = std::max(passed_, *stored);
    if (passed_ >= *stored) return;
    items = ReadStored(*stored);
  }
  DropApplied(&items);
  if (items.empty()) return;
  held_up_ ? Skip(std::move(items)) : Apply(std::move(items));
}

std::vector<ApplyThread::Item> ApplyThread::ReadStored(Position last) {
  absl::StatusOr<std::vector<raft::Entry>> entries = callbacks_.read(Position(passed_.value() + 1), last);
  if (!entries.ok()) {
    no_more_ = true;
    callbacks_.failed(entries.status());
    return {};
  }
  if (entries->back().index < last) {
    std::lock_guard lock(mutex_);
    hurry_ = true;
    items_.push_front({.stored = last});
    ++stored_items_;
  }
  std::vector<Item> items(1);
  items.back().entries = *std::move(entries);
  for (const raft::Entry& entry : items.back().entries) items.back().bytes += raft::Cost(entry);
  queued_bytes_ += items.back().bytes;
  return items;
}

void ApplyThread::Skip(std::vector<Item> items) {
  if (items.empty()) return;
  passed_ = items.back().entries.back().index;
  if (too_old_) LookAhead(items);
  Drop(std::move(items));
}

std::vector<CommittedEntry> ApplyThread::EntriesOf(const std::vector<Item>& items) {
  std::vector<CommittedEntry> batch;
  for (const Item& item : items) {
    for (const raft::Entry& entry : item.entries) {
      const bool internal = entry.type != raft::EntryType::kNormal;
      batch.push_back({entry.index, entry.term, internal ? std::string_view() : entry.data.view(), internal});
    }
  }
  return batch;
}

void ApplyThread::LookAhead(const std::vector<Item>& items) {
  const std::vector<CommittedEntry> batch = EntriesOf(items);
  if (batch.empty() || !callbacks_.needs_checkpoint || !machine_->LookAhead(batch)) return;
  too_old_ = false;
  callbacks_.needs_checkpoint(batch.back().position,
                              FailedPrecondition("what this program could not apply has been removed"));
}

void ApplyThread::Apply(std::vector<Item> items) {
  const std::vector<CommittedEntry> batch = EntriesOf(items);
  std::vector<ApplyResult> results(batch.size());
  const auto began = std::chrono::steady_clock::now();
  batch_pushed_ = items.front().pushed;
  absl::Status status = machine_->Apply(batch, results);
  uint64_t bytes = 1;
  for (const Item& item : items) bytes += item.bytes;
  seconds_per_byte_ =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count() / static_cast<double>(bytes);
  const std::optional<Position> needed = CheckpointNeeded(status);
  const bool too_old = IsNewerProgramNeeded(status);
  if (needed || too_old || absl::IsDataLoss(status)) {
    held_up_ = true;
    too_old_ = too_old;
    applied_.store(machine_->AppliedPosition().value(), std::memory_order_release);
    passed_ = applied();
    if (needed) {
      callbacks_.needs_checkpoint(*needed, std::move(status));
    } else {
      too_old ? callbacks_.needs_newer_program(std::move(status)) : callbacks_.damaged(std::move(status));
    }
    RunAllWaiting();
    DropApplied(&items);
    return Skip(std::move(items));
  }
  if (absl::IsCancelled(status)) {
    no_more_ = true;
    Drop(std::move(items));
    return;
  }
  if (!status.ok()) {
    no_more_ = true;
    callbacks_.failed(std::move(status));
    Drop(std::move(items));
    return;
  }
  passed_ = batch.back().position;
  applied_.store(passed_.value(), std::memory_order_release);
  Answer(&items, batch, &results);
  for (const Item& item : items) queued_bytes_ -= item.bytes;
  RunDue();
  callbacks_.applied(batch.back().position);
}

void ApplyThread::Answer(std::vector<Item>* items, const std::vector<CommittedEntry>& batch,
                         std::vector<ApplyResult>* results) {
  for (Item& item : *items) {
    for (PendingProposal& proposal : item.proposals) {
      const size_t i = proposal.position.value() - batch.front().position.value();
      ProposeResult result;
      result.term = proposal.term;
      if (batch[i].term == proposal.term) {
        result.outcome = ProposeOutcome::kApplied;
        result.status = std::move((*results)[i].status);
        result.value = std::move((*results)[i].value);
        result.position = proposal.position;
      } else {
        result.status = Unavailable("another leader's entry has replaced this one");
      }
      proposal.done(std::move(result));
    }
  }
}

void ApplyThread::Drop(std::vector<Item> items) {
  for (Item& item : items) {
    queued_bytes_ -= item.bytes;
    for (PendingProposal& proposal : item.proposals) {
      ProposeResult result;
      result.outcome = ProposeOutcome::kUnknown;
      result.term = proposal.term;
      result.status =
          Aborted("the result of the entry is unknown: this replica has stopped, or has taken its state from a peer");
      proposal.done(std::move(result));
    }
  }
}

void ApplyThread::DropApplied(std::vector<Item>* items) {
  if (items->empty() || items->front().entries.front().index > applied()) return;
  for (Item& item : *items) {
    Item gone;
    while (!item.proposals.empty() && item.proposals.front().position <= applied()) {
      gone.proposals.push_back(std::move(item.proposals.front()));
      item.proposals.erase(item.proposals.begin());
    }
    std::erase_if(item.entries, [&](const raft::Entry& entry) {
      if (entry.index > applied()) return false;
      item.bytes -= raft::Cost(entry);
      queued_bytes_ -= raft::Cost(entry);
      return true;
    });
    std::vector<Item> dropped;
    dropped.push_back(std::move(gone));
    Drop(std::move(dropped));
  }
  std::erase_if(*items, [](const Item& item) { return item.entries.empty() && !item.task; });
}

void ApplyThread::RunDue() {
  while (!waiting_.empty() && waiting_.begin()->first <= applied()) {
    auto task = std::move(waiting_.begin()->second);
    waiting_.erase(waiting_.begin());
    task();
  }
}

}  // namespace terrane::replication
