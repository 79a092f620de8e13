// What the effects of log entries are computed from, and the threads that do it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "common/runtime/executor.h"
#include "common/runtime/side_by_side.h"
#include "document/work_meter.h"
#include "migration/ownership/ownership.h"
#include "shard/state/indexes.h"
#include "storage/apply_batch.h"

namespace terrane::shard {

// The apply thread makes it, and changes nothing while others use it.
struct EffectSource {
  // Effects are computed ahead until they hold so much memory.
  static constexpr size_t kMostHeldBytes = size_t{64} << 20;
  static constexpr size_t kChangesInAPiece = 128;

  // Calls `work` for each number below `count`. Each call has about the cost of one change, and may read from the disk.
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> work) const {
    const size_t piece = is_disk_slow ? 1 : kChangesInAPiece;
    WorkSideBySide(helpers, (count + piece - 1) / piece, threads, [&](size_t number) {
      const document::WorkScope stored(document::WorkKind::kStored);
      for (size_t i = number * piece; i < std::min(count, (number + 1) * piece); ++i) work(i);
    });
  }

  storage::ApplyBatch* batch = nullptr;  // only for reading
  const Ownership* ownership = nullptr;
  const Indexes* indexes = nullptr;
  uint32_t feature_level = 0;
  Executor* helpers = nullptr;  // null: there are none
  size_t threads = 1;
  bool is_disk_slow = false;
  mutable std::atomic<size_t> held_bytes{0};
};

}  // namespace terrane::shard
