// Asks the metadata service how a switch ended if no coordinator tells this shard, because it may be away for long.
//
// A fenced source opens its fence only if the record says that this attempt has ended, and releases the chunk only if
// the record says that the move is committed. If the answer is "not found" or "still fencing", or if there is none, the
// fence stays closed (traps T07, T64). No timer opens it, because the target could still win (trap T08).
#pragma once

#include <map>
#include <optional>

#include "common/runtime/loop_thread.h"
#include "migration/ownership/ownership.h"
#include "shard/core.h"
#include "shard/metadata_link.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::shard {

// The log entry that follows from the metadata service's answer; nullopt: none. Pure.
std::optional<terrane::v1::ShardEntry> EntryForOutcome(const OwnedChunk& chunk,
                                                       const terrane::v1::GetMigrationResponse& answer);

class OutcomeWatch {
 public:
  struct Options {
    std::chrono::milliseconds tick{500};
    // A switch takes some milliseconds. After this time it may have lost its coordinator.
    std::chrono::milliseconds patience{500};
  };

  OutcomeWatch(const Core* core, MetadataLink* metadata, Options options);
  OutcomeWatch(const Core* core, MetadataLink* metadata) : OutcomeWatch(core, metadata, Options()) {}
  ~OutcomeWatch() { Stop(); }

  // There may be news, so asks at once. Thread-safe, does not block.
  void Poke();
  // Cancels calls to the metadata service and waits for the thread. May be called twice.
  void Stop();

 private:
  void Run();
  void AskAll(bool poked);
  void Ask(const OwnedChunk& chunk);

  const Core* const core_;
  MetadataLink* const metadata_;
  const Options options_;
  // When each undecided chunk was first seen. Used only by Run().
  std::map<std::pair<MigrationId, CopyId>, MonotonicTime> undecided_since_;

  LoopThread loop_;
};

}  // namespace terrane::shard
