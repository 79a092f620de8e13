// Applies a statement that changes all matches to some of them, in one chunk. Private to the write path.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "shard/state/applier.h"
#include "shard/state/key_changes.h"
#include "shard/write/change_run.h"

namespace terrane::shard {

// Adds `matched`, `modified` and `deleted`.
void AddCounts(const terrane::v1::RetryRecord& counts, terrane::v1::RetryRecord* sum);

class ManyRun : public ChangeRun {
 protected:
  using ChangeRun::ChangeRun;

  const terrane::v1::WriteStatement& statement() const { return request_.statements(0); }
  // Fills in statement and modification.
  absl::Status AddTarget(Target target);
  // Returns the error of the first target. A later one that fails or must wait only ends the request.
  Task<> ChangeTargets();
  // Reports the targets before that one, and returns them.
  std::span<const Target> ReportTargets(terrane::v1::WriteResult* result, terrane::v1::RangeProgress* progress,
                                        terrane::v1::ShardWriteResponse* response) const;
  // Whether its document is gone, or does not match any more.
  static bool HasMissed(const Target& target) {
    return target.error.ok() && !target.is_settled && !target.is_repeated && target.counts.matched() == 0;
  }

  CollectionId collection() const { return CollectionId(route_.collection_id()); }
  const KeyChanges& key_changes() const { return core_.applier->key_changes(); }
  // False: the statement need not follow any document.
  bool MayHaveKeyChanges() const;
  // Lets the proxy continue under the new key. `follows`: as in v1::ListedMatch, under the old key.
  static void AddFollowed(const KeyChange& change, uint64_t follows, terrane::v1::WriteResult* result);

  std::vector<Target> targets_;

 private:
  std::optional<Modification> modification_;
};

}  // namespace terrane::shard
