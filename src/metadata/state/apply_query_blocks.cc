// The commands that block and unblock shapes of queries.
#include "cluster/workload/blocks.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {

absl::Status Transition::Apply(const v1::MetadataCommand::BlockQuery& command) {
  const std::string& id = command.block().id();
  if (!state_.query_blocks_.contains(id) && state_.query_blocks_.size() >= workload::kMostBlocks) {
    return Refuse(absl::StatusCode::kResourceExhausted, v1::ErrorDetail::UNKNOWN,
                  StrCat("a cluster may have up to ", workload::kMostBlocks,
                         " blocked shapes; unblock one first. See terrane queries --blocked"));
  }
  const auto [entry, is_new] = state_.query_blocks_.try_emplace(id, command.block());
  if (is_new) entry->second.set_since_ms(now_ms_);
  entry->second.set_reason(command.block().reason());
  Change();
  state_.WriteQueryBlocks(out_.delta.mutable_query_blocks());
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::UnblockQuery& command) {
  if (state_.query_blocks_.erase(command.id()) == 0) {
    return Refuse(absl::StatusCode::kNotFound, v1::ErrorDetail::UNKNOWN,
                  StrCat("shape ", command.id(), " is not blocked. See terrane queries --blocked"));
  }
  Change();
  state_.WriteQueryBlocks(out_.delta.mutable_query_blocks());
  return absl::OkStatus();
}

}  // namespace terrane::metadata
