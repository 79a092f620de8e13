// Describes moves to users. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "terrane/v1/cluster.pb.h"

namespace terrane::tools {

bool HasEnded(const terrane::v1::Migration& migration);
// "catching up"
std::string StageName(terrane::v1::Migration::Stage stage);
// The same, or "paused (copying)". A way back that nobody has asked for "stands by", or is "closed".
std::string StateText(const terrane::v1::Migration& migration);

// "copying      [####----]  66 MB   118 MB/s   full speed": the current state, on one line.
std::string ProgressText(const terrane::v1::ShowMigrationResponse& response);
// "writes held 6.1 ms"; "writes held at most 1.5 s" if `ms` is an upper bound; "writes held: not measured" if it is 0.
std::string PauseText(std::string_view what, double ms, bool bound);
// The result and the measurements of a move that has ended.
std::vector<std::string> ResultLines(const terrane::v1::ShowMigrationResponse& response);
// "move 9  shop.orders [40.., 7f..)  s2 -> s1   catching up for 12 s", followed by lines with details. `range` is
// text for users; `now_ms` is wall time.
std::vector<std::string> ShowLines(const terrane::v1::ShowMigrationResponse& response, const std::string& range,
                                   int64_t now_ms);

// The chunk has moved, and the move can be taken back.
bool HasOpenWindow(const v1::Migration& m);
std::string RehearsalLine(const v1::Rehearsal& rehearsal);
// Each step of the move, and its proof.
std::vector<std::string> ReceiptLines(const v1::ShowMigrationResponse& response);

}  // namespace terrane::tools
