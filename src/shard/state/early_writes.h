// Writes that are answered before they are applied (Durability LEADER), and the reads that must wait for them.
//
// A client that has its answer expects to read what it has written. The document stays latched until its entry is
// applied, so other writes to it wait anyway. Reads, and writes that first search for their documents, wait here.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

namespace terrane::shard {

// Thread-safe; does not block.
class EarlyWrites {
 public:
  // `on_wait` may be null.
  explicit EarlyWrites(std::function<void()> on_wait = nullptr) : on_wait_(std::move(on_wait)) {}

  // A write will be answered early. Returns its ticket. Call it in log order; then tickets grow in log order. Readers
  // that do not need this write know its `name`.
  uint64_t Begin(std::string name = "");
  // The write is applied, or this replica no longer leads and cannot know.
  void End(uint64_t ticket);

  // Whether a write that was answered before this call is not yet applied. Cheap.
  bool Any() const { return open_count_.load(std::memory_order_acquire) > 0; }
  // Calls `then` when all writes that began before this call have ended: at once, or during the last one's End(). Calls
  // `on_wait` if it is not at once. The last writes do not count if they have the name `except`, which is not empty.
  void WhenEnded(std::function<void()> then, std::string_view except = "");

 private:
  const std::function<void()> on_wait_;
  std::atomic<uint64_t> open_count_{0};
  std::mutex mutex_;
  uint64_t last_ = 0;
  std::map<uint64_t, std::string> open_;                    // with their names
  std::multimap<uint64_t, std::function<void()>> waiting_;  // by the last ticket that they wait for, which is open
};

}  // namespace terrane::shard
