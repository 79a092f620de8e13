#include "raft/replication/state_machine.h"

#include <string>

#include "common/base/status.h"

namespace terrane::replication {
namespace {

constexpr absl::string_view kPayload = "terrane.dev/needs-checkpoint";
constexpr absl::string_view kNewerProgram = "terrane.dev/needs-newer-program";

}  // namespace

absl::Status NeedsCheckpoint(Position position, std::string_view why) {
  absl::Status status = FailedPrecondition(std::string(why));
  status.SetPayload(kPayload, absl::Cord(std::to_string(position.value())));
  return status;
}

std::optional<Position> CheckpointNeeded(const absl::Status& status) {
  const auto payload = status.GetPayload(kPayload);
  if (!payload) return std::nullopt;
  return Position(std::stoull(std::string(*payload)));
}

absl::Status NeedsNewerProgram(std::string_view why) {
  absl::Status status = FailedPrecondition(std::string(why));
  status.SetPayload(kNewerProgram, absl::Cord());
  return status;
}

bool IsNewerProgramNeeded(const absl::Status& status) {
  return status.GetPayload(kNewerProgram).has_value();
}

}  // namespace terrane::replication
