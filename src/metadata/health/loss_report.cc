#include "metadata/health/loss_report.h"

#include <map>
#include <string>

#include "common/base/plural.h"
#include "common/limits/loss_text.h"
#include "metadata/state/losses.h"

namespace terrane::metadata {
namespace {

struct ClosedChunks {
  int64_t count = 0;
  int64_t unloaded = 0;
  const v1::LostChunk* opening = nullptr;
  const v1::LostChunk* unchecked = nullptr;
};

std::string WayToOpen(const State& state, const std::string& shard, const ClosedChunks& closed) {
  if (closed.unloaded > 0) {
    return StrCat("Unless that command runs: terrane shard restore ", shard,
                  " BACKUP. To give up those that have no documents yet: terrane shard remove ", shard,
                  " --dead --lose-chunks ", closed.unloaded);
  }
  if (closed.unchecked == nullptr) return StrCat("They wait for ", closed.opening->heir(), " to take them over");
  const v1::Migration* const back = state.FindMigration(closed.unchecked->way_back());
  return StrCat("Unless that command runs: terrane ",
                back != nullptr && !state.IsRemoved(shard)
                    ? StrCat(back->job() != 0 ? "job" : "move", " rollback ",
                             back->job() != 0 ? back->job() : back->reverses(), " --force")
                    : StrCat("shard restore ", shard));
}

}  // namespace

void ReportLosses(const State& state, v1::StatusResponse* status) {
  std::map<std::string, ClosedChunks> of_shards;
  for (const auto& [id, lost] : state.lost_chunks()) {
    ClosedChunks& closed = of_shards[ChunkOf(state, lost).shard()];
    ++closed.count;
    closed.unloaded += lost.stage() == v1::LostChunk::LOADING ? 1 : 0;
    (lost.stage() == v1::LostChunk::OPENING ? closed.opening : closed.unchecked) = &lost;
  }
  for (const auto& [shard, closed] : of_shards) {
    status->add_problems(StrCat("the loss of shard ", shard, " has closed ", tools::Plural(closed.count, "chunk"), ". ",
                                WayToOpen(state, shard, closed)));
  }
  for (const auto& [shard, loss] : state.losses()) {
    *status->add_losses() = loss;
    if (!of_shards.contains(shard))
      status->add_warnings(
          StrCat(DescribeLoss(loss), ". When you have dealt with that: terrane shard dismiss ", shard));
  }
}

void OfferOldCopies(const State& state, v1::StatusResponse* status) {
  for (const v1::Shard& shard : status->shards()) {
    if (!shard.leader_endpoint().empty()) continue;
    const std::vector<uint64_t> moves = MovesWithOldCopies(state, shard.name());
    if (moves.empty() || !state.FindMigration(moves[0])->leased()) continue;
    const uint64_t job = state.FindMigration(moves[0])->job();
    status->add_warnings(StrCat("shard ", shard.name(), " has no leader, and old copies of ",
                                tools::Plural(std::ssize(moves), "move"),
                                " could serve without it. If it does not return: terrane ", job != 0 ? "job" : "move",
                                " rollback ", job != 0 ? job : moves[0], " --force"));
  }
}

}  // namespace terrane::metadata
