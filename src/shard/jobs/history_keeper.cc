#include "shard/jobs/history_keeper.h"

#include <map>
#include <string>
#include <vector>

#include "common/base/hybrid_clock.h"
#include "common/runtime/logging.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void HistoryKeeper::Inherit(bool is_urgent) {
  History& history = core_.applier->history();
  std::map<std::string, absl::Status> silent;  // each of these shards delays this run only once
  for (const Arrivals::Want& want : history.Wanted()) {
    if (want.is_urgent != is_urgent) continue;
    const auto known = silent.find(want.shard);
    absl::StatusOr<v1::ChunkHistory> page =
        known != silent.end() ? known->second : others_.ReadHistory(want.shard, want.request);
    if (!page.ok() && rpc::ReasonOf(page.status()) != v1::ErrorDetail::CHUNK_MOVING) {
      if (absl::IsUnavailable(page.status()) || absl::IsDeadlineExceeded(page.status()))
        silent.emplace(want.shard, page.status());
      if (!want.request.ahead()) {
        LogWarn("shard", "could not fetch the old versions of a chunk, so older snapshots fail",
                {{"from", want.shard}, {"status", page.status()}});
      }
    }
    const bool is_last =
        want.request.ahead() && want.request.arrival() != 0 && page.ok() && page->has_use() && page->resume().empty();
    history.Inherit(want, std::move(page));
    if (is_last) LogInfo("shard", "has copied the old versions of a chunk", {{"from", want.shard}});
  }
}

void HistoryKeeper::FillGap() {
  History& history = core_.applier->history();
  const replication::ReplicatedLog* const log = core_.proposer->log();
  if (log == nullptr || !history.WantedOfPeers()) return;
  const std::vector<replication::MemberStatus> members = log->Members();
  if (members.empty()) return;
  std::vector<History::AskPeer> peers;
  for (const replication::MemberStatus& member : members) {
    if (member.replica == replica_) continue;
    const auto ask = [this, address = member.address](const v1::ReadHistoryRequest& request) {
      return others_.ReadHistoryOfReplica(core_.shard, address, request);
    };
    peers.emplace(member.leads ? peers.begin() : peers.end(), ask);
  }
  history.FillGap(peers);
}

bool HistoryKeeper::IndexImports() {
  History& history = core_.applier->history();
  bool is_done = true;
  for (const Arrivals::Import& import : history.Imports()) {
    const std::shared_ptr<const IndexesOfCopy> indexes = core_.applier->IndexesOf(import.copy);
    if (indexes != nullptr && !history.IndexAhead(import.range, *indexes)) is_done = false;
  }
  return is_done;
}

void HistoryKeeper::WorkAhead() {
  FillGap();
  Inherit(/*is_urgent=*/false);
  if (!IndexImports()) ahead_.Poke();
}

void HistoryKeeper::Tidy() {
  History& history = core_.applier->history();
  history.Tidy(HybridSpan(core_.proposer->LogWall()));
  if (history.WantedOfPeers()) ahead_.Poke();
  core_.transactions->kept_changes().Tidy(core_.clock->Now());
}

}  // namespace terrane::shard
