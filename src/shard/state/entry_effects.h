// Computes all that the entry of a client's write does, before its turn has come. The apply thread then only admits it, and
// copies the result into its batch.
//
// The result rests on some documents, unique values and the state of the indexes, and names them. If an entry in between has
// changed one of these, the apply thread computes it again. So it does not matter how a replica has divided its log into
// batches.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "raft/replication/state_machine.h"
#include "shard/state/change_effects.h"
#include "shard/state/unique_check.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// Its parts refer to each other, so it must stay where it is.
struct EntryEffects {
  terrane::v1::ShardEntry entry;  // empty if this program cannot read it
  bool is_computed = false;
  absl::Status problem;  // as of ComputeEffects. It counts only if the chunks take the entry
  // The next three are empty for a PrepareEntry.
  std::vector<ChangeEffect> changes;
  std::string oplog;
  uint64_t oplog_subject = 0;
  std::vector<UniqueCheck> unique;  // for each part
  // Hashes of the documents and unique values that it reads or changes.
  std::vector<uint64_t> names;
  uint64_t indexes_version = 0;
};

bool IsCapped(const Indexes& indexes, const terrane::v1::WriteEntry& write);
void ParseEntry(std::string_view data, terrane::v1::ShardEntry* entry);
// For an entry with a write, a transaction or a prepared part. It changes `entry`, so parse that anew before a second call.
void ComputeEffects(const EffectSource& source, EntryEffects* effects);
// Adds the names of the unique values that these changes take or free.
void AddUniqueNames(const Indexes& indexes, std::span<const ChangeEffect> changes, std::vector<uint64_t>* names);

// The effects of the next entries of a batch, up to the first one that may change what a shard owns or indexes. For the apply
// thread.
class EffectsAhead {
 public:
  // Computes them for the first of `entries`, which is not empty, and perhaps for more.
  EffectsAhead(const EffectSource& source, std::span<const replication::CommittedEntry> entries);
  ~EffectsAhead();

  size_t size() const { return size_; }
  EntryEffects& operator[](size_t i) { return effects_[i]; }
  // Whether they are still right, after all that NoteApplied has got.
  bool AreCurrent(const EntryEffects& effects, const Indexes& indexes) const;
  void NoteApplied(const EntryEffects& effects);

 private:
  Executor* const helpers_;
  std::vector<EntryEffects> effects_;
  size_t size_ = 0;  // the others were not begun, because memory was short
  absl::flat_hash_set<uint64_t> changed_;
};

}  // namespace terrane::shard
