// Internal: calls a function before the database writes what it has in memory (Store::BeforeDurable).
#pragma once

#include <rocksdb/listener.h>

#include <functional>
#include <utility>

#include "common/base/mutex.h"
#include "storage/database.h"

namespace terrane::storage {

// Thread-safe. It must be among the listeners of the database.
class FlushHook final : public rocksdb::EventListener {
 public:
  void Set(std::function<void()> prepare) {
    const MutexLock lock(mutex_);
    prepare_ = std::move(prepare);
  }
  // Runs `step` between two calls.
  void Between(const std::function<void()>& step) {
    const MutexLock lock(mutex_);
    step();
  }

  // All families are flushed together, and each batch writes its position into this one.
  void OnFlushBegin(rocksdb::DB* /*database*/, const rocksdb::FlushJobInfo& flush) override {
    if (flush.cf_name != FamilyName(Family::kState)) return;
    const MutexLock lock(mutex_);
    if (prepare_) prepare_();
  }

 private:
  Mutex mutex_;
  std::function<void()> prepare_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::storage
