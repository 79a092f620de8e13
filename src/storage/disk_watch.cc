#include "storage/disk_watch.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>

namespace terrane::storage {
namespace {

constexpr unsigned kBitsOfKind = 3;  // the highest marks a used slot, because a clock may begin at 0
constexpr uint64_t kSlotIsUsed = 4;

bool HasLowPriority(int thread) {
  return sched_getscheduler(thread) != sched_getscheduler(getpid());
}

}  // namespace

DiskWatch::Operation::Operation(DiskWatch* watch, Kind kind, bool is_block)
    : watch_(watch), kind_(kind), is_block_(is_block) {
  if (watch_ == nullptr) return;
  thread_local const int thread = gettid();
  began_ = watch_->clock_->Now();
  const auto micros = static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(began_).count());
  const uint64_t operation = micros << kBitsOfKind | kSlotIsUsed | static_cast<uint64_t>(kind);
  for (size_t i = 0; i < watch_->slots_.size(); ++i) {
    Slot& slot = watch_->slots_[(static_cast<size_t>(thread) + i) % watch_->slots_.size()];
    uint64_t unused = 0;
    if (!slot.operation.compare_exchange_strong(unused, operation, std::memory_order_relaxed)) continue;
    slot.thread.store(thread, std::memory_order_relaxed);
    slot_ = &slot.operation;
    return;
  }
}

DiskWatch::Operation::~Operation() {
  if (slot_ == nullptr) return;
  if (kind_ == Kind::kRead) {
    const MonotonicTime now = watch_->clock_->Now();
    if (is_block_) watch_->NoteBlockRead(now - began_);
    if (now - began_ >= kSlowRead && !HasLowPriority(0)) watch_->NoteSlowRead(now - began_, now);
  }
  slot_->store(0, std::memory_order_relaxed);
}

void DiskWatch::NoteBlockRead(MonotonicTime took) {
  constexpr std::chrono::microseconds kFromTheDisk(70);
  constexpr int kRememberedReads = 16;
  // Threads may overwrite each other here. But while nothing changes, none writes.
  const int before = slow_for_reads_.load(std::memory_order_relaxed);
  const int now = took >= kFromTheDisk ? kRememberedReads : std::max(before - 1, 0);
  if (now != before) slow_for_reads_.store(now, std::memory_order_relaxed);
}

void DiskWatch::NoteSlowRead(MonotonicTime took, MonotonicTime now) {
  const MutexLock lock(mutex_);
  // A shorter read does not prolong the memory of a much longer one.
  if (now < slow_read_until_ && took < slow_read_ / 2) return;
  slow_read_ = took;
  slow_read_until_ = now + kSlowReadCounts;
}

std::chrono::milliseconds DiskWatch::Wait() const {
  const MonotonicTime now = clock_->Now();
  std::array<MonotonicTime, 4> ages{};
  const auto oldest = [&](Kind kind) -> MonotonicTime& { return ages[static_cast<size_t>(kind)]; };
  for (const Slot& slot : slots_) {
    const uint64_t operation = slot.operation.load(std::memory_order_relaxed);
    if (operation == 0) continue;
    auto kind = static_cast<Kind>(operation % kSlotIsUsed);
    if (kind == Kind::kRead && HasLowPriority(slot.thread.load(std::memory_order_relaxed)))
      kind = Kind::kBackgroundRead;
    const std::chrono::microseconds began(static_cast<int64_t>(operation >> kBitsOfKind));
    oldest(kind) = std::max(oldest(kind), now - began);
  }
  const MonotonicTime background = std::max(oldest(Kind::kBackgroundRead), oldest(Kind::kFileWrite));
  // If a batch waits although each single operation is fast, the disk is only busy.
  MonotonicTime wait = std::max(oldest(Kind::kRead), std::min(oldest(Kind::kBatch), background));
  if (oldest(Kind::kBackgroundRead) >= kBackgroundReadHangs) wait = std::max(wait, oldest(Kind::kBackgroundRead));
  if (oldest(Kind::kFileWrite) >= kFileWriteHangs) wait = std::max(wait, oldest(Kind::kFileWrite));
  const MutexLock lock(mutex_);
  if (now < slow_read_until_) wait = std::max(wait, slow_read_);
  return std::chrono::duration_cast<std::chrono::milliseconds>(wait);
}

}  // namespace terrane::storage
