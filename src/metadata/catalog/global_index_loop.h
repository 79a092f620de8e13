// Leads global indexes through their stages, has their leftover entries removed, and drops the entries of indexes that are gone.
// Runs on the leader. Each step follows from the stored state, so a new leader continues where the last one was.
#pragma once

#include <atomic>
#include <map>
#include <set>

#include "common/base/status.h"
#include "common/runtime/loop_thread.h"
#include "metadata/catalog/entry_passes.h"

namespace terrane::metadata {

class IndexBackend;
class Node;

// Begins or continues a pass over the collection, or for a sweep over the entries of its index. `purpose` tells it from others.
EntryPasses::Progress AskForPass(Node& node, const v1::Collection& collection, const v1::Index& index,
                                 v1::EntryWork::Kind kind, std::string_view purpose);
// How many documents the build of the index has read under this leader, and what it waits for.
EntryPasses::Progress ProgressOfFilling(Node& node, const v1::Collection& collection, const v1::Index& index);

// The time until about a fifth of the entries is left over again. `since_last`: the time in which `found` have gathered. Pure.
std::chrono::milliseconds PauseAfterSweep(int64_t seen, int64_t found, std::chrono::milliseconds since_last);

// Thread-safe. Only Stop blocks. Both arguments must outlive this object.
class GlobalIndexLoop {
 public:
  GlobalIndexLoop(Node* node, const IndexBackend* indexes)
      : node_(*node), indexes_(*indexes), loop_([this] { Run(); }) {}
  ~GlobalIndexLoop() { Stop(); }

  void Lead(bool leads);
  // Call it when collections have changed.
  void Changed();
  void Stop();

 private:
  void Run();
  // Returns whether an index is being built.
  bool Round();
  absl::Status Step(const v1::Collection& collection, const v1::Index& index);
  absl::Status Create(const v1::Collection& collection, const v1::Index& index);
  absl::Status Fill(const v1::Collection& collection, const v1::Index& index);
  absl::Status Advance(const v1::Collection& collection, const v1::Index& index, v1::GlobalIndex::Stage to,
                       v1::MetadataCommand::AdvanceGlobalIndex details = {});
  absl::Status DropUnused(const v1::Collection& entries);
  absl::Status Commit(v1::MetadataCommand command);
  // Whether the hidden collection has been in the same situation for so long. Then the time begins again.
  bool HasWaited(std::string_view situation, uint32_t entries, std::chrono::seconds time);

  Node& node_;
  const IndexBackend& indexes_;
  // Only the thread uses these two. A wait ends with the first round that does not ask for it.
  std::map<std::string, MonotonicTime> waits_;
  std::map<std::string, MonotonicTime> earlier_waits_;
  std::atomic<bool> leads_ = false;
  LoopThread loop_;
};

}  // namespace terrane::metadata
