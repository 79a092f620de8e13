// The work that snapshots and open transactions leave to the background.
#pragma once

#include <chrono>

#include "common/base/hybrid_clock.h"
#include "common/runtime/logging.h"
#include "common/runtime/periodic.h"
#include "shard/core.h"
#include "shard/transaction/other_shards.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {

// Thread-safe. It has two threads, so that a former owner that does not answer delays nothing else.
class HistoryKeeper {
 public:
  HistoryKeeper(const Core* core, OtherShards* others) : core_(*core), others_(*others) {}

  // For History::Options.
  void OnWanted() { inheritance_.Poke(); }
  void OnCrowded() { tidying_.Poke(); }

  void Stop() {
    inheritance_.Stop();
    tidying_.Stop();
  }

 private:
  void Inherit() {
    History& history = core_.applier->history();
    for (const Arrivals::Want& want : history.Wanted()) {
      absl::StatusOr<terrane::v1::ChunkHistory> page = others_.ReadHistory(want.shard, want.request);
      if (!page.ok() && rpc::ReasonOf(page.status()) != terrane::v1::ErrorDetail::CHUNK_MOVING) {
        LogWarn("shard", "could not fetch the old versions of a chunk, so older snapshots fail",
                {{"from", want.shard}, {"status", page.status()}});
      }
      history.Inherit(want, std::move(page));
    }
  }
  void Tidy() {
    core_.applier->history().Tidy(HybridSpan(core_.proposer->LogWall()));
    core_.transactions->kept_changes().Tidy(core_.clock->Now());
  }

  const Core& core_;
  OtherShards& others_;
  Periodic inheritance_{std::chrono::hours(1), [this] { Inherit(); }};
  Periodic tidying_{std::chrono::seconds(1), [this] { Tidy(); }};
};

}  // namespace terrane::shard
