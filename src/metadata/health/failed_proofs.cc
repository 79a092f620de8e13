#include "metadata/health/failed_proofs.h"

#include "common/base/plural.h"
#include "common/base/strings.h"
#include "migration/stages.h"

namespace terrane::metadata {

std::vector<const v1::Migration*> FailedProofs(const State& state, WallTime now) {
  constexpr std::chrono::milliseconds kRemembered = std::chrono::hours(24);
  std::vector<const v1::Migration*> failed;
  for (const auto& [id, move] : state.migrations()) {
    const bool is_recent = move.finished_ms() == 0 || move.finished_ms() > (now - kRemembered).count();
    if (is_recent && !move.aborted_with_batch() && migration::HasFailedItsProof(move)) failed.push_back(&move);
  }
  return failed;
}

std::string WarningAboutProofs(const State& state, WallTime now) {
  const std::vector<const v1::Migration*> failed = FailedProofs(state, now);
  if (failed.empty()) return "";
  const v1::Migration& last = *failed.back();
  return StrCat("the proof of ", tools::Plural(std::ssize(failed), "move"), " has failed within a day, last from ",
                last.source(), " to ", last.target(), ". The source has kept the chunk. See terrane move show ",
                last.id(), ", and check both shards: terrane check");
}

}  // namespace terrane::metadata
