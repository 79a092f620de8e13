// Internal. Counts the readers of each copy, and knows which copies wait to be dropped.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <unordered_map>
#include <unordered_set>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/runtime/core_stripes.h"
#include "storage/read_view.h"

namespace terrane::storage {

// Thread-safe.
class CopyReferenceTable : public std::enable_shared_from_this<CopyReferenceTable> {
 public:
  // `on_free` is called without a lock when the last reference to a closed copy may have been released.
  explicit CopyReferenceTable(std::function<void()> on_free) : on_free_(std::move(on_free)) {}

  absl::StatusOr<CopyReferences> Take(std::span<const CopyId> copies);
  void Release(size_t stripe, std::span<const CopyId> copies);

  // From now on there are no new references to the copy.
  void Close(CopyId copy);
  void Reopen(CopyId copy);
  void ReopenAll();
  bool Free(CopyId copy) const;
  // When it returns, no call of on_free is running, and none will begin.
  void Detach();

 private:
  // Held during a call of on_free. Taken before the locks of the stripes.
  std::mutex notify_mutex_;
  std::function<void()> on_free_;

  struct Readers {
    std::unordered_map<CopyId, size_t> counts;
    std::unordered_set<CopyId> closed;  // the same in all stripes
  };
  CoreStripes<Readers> stripes_;
};

}  // namespace terrane::storage
