// The searches for duplicates that come before an index becomes unique (metadata/catalog/duplicate_search.h). They change
// nothing and live only in memory, so a new leader begins again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe.
class DuplicateSearches {
 public:
  // Is told of work, in bytes. May wait. False ends the search.
  using Worked = std::function<bool(CopyId, size_t)>;

  explicit DuplicateSearches(const Core* core) : core_(*core) {}

  // Adds the result to `status` if it covers all chunks that the shard owns in the copy. Otherwise returns false, and the
  // search is due. REQUIRES: the copy has the step's revision or a later one.
  bool Ask(const terrane::v1::SetIndexesStep& step, terrane::v1::IndexesStatus* status);
  // Does a search that is due. Returns whether one has ended. Blocks; for one thread.
  bool RunOne(const Worked& worked);

 private:
  struct Name {
    CopyId copy;
    uint32_t index = 0;
    uint64_t schema_revision = 0;
    std::string id;

    bool operator<(const Name& other) const {
      return std::tie(copy, index, schema_revision, id) <
             std::tie(other.copy, other.index, other.schema_revision, other.id);
    }
  };
  struct Search {
    MonotonicTime asked{0};
    bool is_due = false;
    std::optional<terrane::v1::IndexesStatus> result;  // has only the fields of a search
  };

  // Forgets the searches that are no longer polled.
  void ForgetUnwanted() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<terrane::v1::IndexesStatus> Run(const Name& name, const Worked& worked);

  const Core& core_;
  Mutex mutex_;
  std::map<Name, Search> searches_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
