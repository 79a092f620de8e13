// Whether a move takes so long that an operator should look at it. Pure.
#pragma once

#include <optional>

#include "common/base/clock.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::metadata {

// May add a problem or a warning. `last_progress` is the last time that the move got further within its stage.
void ReportSlowMove(const v1::Migration& move, WallTime now, std::optional<WallTime> last_progress,
                    v1::StatusResponse* status);

}  // namespace terrane::metadata
