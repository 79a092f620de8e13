// The work that snapshots and open transactions leave to the background.
#pragma once

#include <chrono>

#include "common/runtime/periodic.h"
#include "shard/core.h"
#include "shard/transaction/other_shards.h"

namespace terrane::shard {

// Thread-safe. It has three threads, so that a long copy or a silent shard does not delay what snapshots wait for.
class HistoryKeeper {
 public:
  HistoryKeeper(const Core* core, ReplicaId replica, OtherShards* others)
      : core_(*core), replica_(replica), others_(*others) {}

  // For History::Options.
  void OnWanted() {
    urgent_.Poke();
    ahead_.Poke();
  }
  void OnCrowded() { tidying_.Poke(); }

  void Stop() {
    urgent_.Stop();
    ahead_.Stop();
    tidying_.Stop();
  }

 private:
  void Inherit(bool is_urgent);
  void FillGap();
  // False: there is more to do.
  bool IndexImports();
  void WorkAhead();
  void Tidy();

  const Core& core_;
  const ReplicaId replica_;
  OtherShards& others_;
  Periodic urgent_{std::chrono::hours(1), [this] { Inherit(/*is_urgent=*/true); }};
  Periodic ahead_{std::chrono::hours(1), [this] { WorkAhead(); }};
  Periodic tidying_{std::chrono::seconds(1), [this] { Tidy(); }};
};

}  // namespace terrane::shard
