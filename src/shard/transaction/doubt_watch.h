// Ends the locks of transactions whose proxy has died. The leader asks the owner of the primary document for the outcome, and
// logs the answer. No timer ends a lock by itself, because the transaction may have committed.
#pragma once

#include "common/runtime/periodic.h"
#include "shard/core.h"
#include "shard/transaction/doubts.h"
#include "shard/transaction/other_shards.h"

namespace terrane::shard {

class DoubtWatch {
 public:
  // Both must outlive this object.
  DoubtWatch(const Core* core, OtherShards* others) : core_(*core), others_(*others) {}

  // Waits for the thread; cancel `others` first. May be called twice.
  void Stop() { loop_.Stop(); }

 private:
  void AskAll();
  bool IsStillTheOwner(const Doubt& doubt, const terrane::v1::FindShardResponse& before);
  void Resolve(const terrane::v1::ResolveEntry& resolve);

  const Core& core_;
  OtherShards& others_;
  Doubts doubts_;
  bool warned_ = false;
  Periodic loop_{Doubts::kAskAfter, [this] { AskAll(); }};  // last, because its thread uses the others
};

}  // namespace terrane::shard
