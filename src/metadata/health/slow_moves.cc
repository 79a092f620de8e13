#include "metadata/health/slow_moves.h"

#include <algorithm>

#include "common/base/strings.h"
#include "migration/stages.h"

namespace terrane::metadata {

void ReportSlowMove(const v1::Migration& move, WallTime now, std::optional<WallTime> last_progress,
                    v1::StatusResponse* status) {
  using migration::Stage;
  constexpr std::chrono::seconds kLongestStandstill(30);
  const Stage stage = migration::StageOf(move);
  const WallTime entered(move.stage_since_ms());
  const int64_t seconds = (now - entered) / std::chrono::seconds(1);
  if (move.paused()) {
    status->add_warnings(
        StrCat("move ", move.id(), " has been paused for ", seconds, " s",
               stage == Stage::kPlanned ? "" : StrCat("; ", move.source(), " keeps all its changes on disk meanwhile"),
               " (terrane move resume|abort ", move.id(), ")"));
    return;
  }
  const bool in_window = stage == Stage::kReversible || migration::WaitsForWish(move);
  if (stage == Stage::kPlanned || stage == Stage::kCopying || in_window) return;
  // A way back has waited in its stage before the wish came. The reversible move counts from the wish.
  if (move.reverses() != 0 && stage == Stage::kVerifying) return;
  const WallTime still_since = std::max(entered, last_progress.value_or(entered));
  if (now - still_since < kLongestStandstill + std::chrono::milliseconds(move.mirror_ms())) return;
  status->add_problems(StrCat("move ", move.id(), " has been in ", migration::NameOf(stage), " for ", seconds, " s",
                              move.reason().empty() ? "" : ": ", move.reason(), " (terrane move show ", move.id(),
                              ")"));
}

}  // namespace terrane::metadata
