// Commands for the nodes of `terrane serve`.
#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "metadata/state/node_records.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

using ChangeNodes = v1::MetadataCommand::ChangeNodes;

uint64_t GreatestNumber(const State& state) {
  uint64_t greatest = state.nodes().empty() ? 0 : state.nodes().rbegin()->first;
  for (const auto* shards : {&state.shards(), &state.removed_shards()}) {
    for (const auto& [name, shard] : *shards) {
      for (const v1::ShardReplica& replica : shard.replicas()) greatest = std::max(greatest, replica.replica_id());
    }
  }
  return greatest;
}

void ChangeRecord(const ChangeNodes& command, int64_t now_ms, v1::NodeRecord* record) {
  if (record->stage() == v1::NodeRecord::RETIRED) return;
  switch (command.change()) {
    case ChangeNodes::RETIRE:
      return record->set_stage(v1::NodeRecord::RETIRING);
    case ChangeNodes::CANCEL_RETIREMENT:
      return record->set_stage(v1::NodeRecord::ACTIVE);
    case ChangeNodes::END_RETIREMENT:
      if (record->stage() == v1::NodeRecord::RETIRING) record->set_stage(v1::NodeRecord::RETIRED);
      return;
    case ChangeNodes::HOLD:
      record->set_hold_since_ms(command.hold_ms() == 0 ? 0 : now_ms);
      return record->set_hold_until_ms(command.hold_ms() == 0 ? 0 : now_ms + command.hold_ms());
    case ChangeNodes::BEGIN_SHARD:
      return record->set_begins_shard(command.shard());
    default:
      return;
  }
}

}  // namespace

absl::Status Transition::Apply(const v1::MetadataCommand::AnnounceNode& command) {
  const v1::NodeRecord& reported = command.node();
  if (reported.id().empty() || reported.address().empty())
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, "a node without an id or an address");
  const v1::NodeRecord* const known = RecordFor(state_, reported);
  const bool is_gone = known != nullptr ? known->stage() == v1::NodeRecord::RETIRED
                                        : command.registered() && HasNumber(state_, reported.number());
  if (is_gone || (known == nullptr && state_.IsRemoved(reported.shard())))
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, NoLongerBelongs(reported.number()));
  if (known != nullptr && !HasNews(reported, *known)) {
    *out_.result.mutable_node() = *known;
    return absl::OkStatus();
  }
  v1::NodeRecord record = known != nullptr ? *known : v1::NodeRecord();
  if (known == nullptr)
    record.set_number(reported.number() != 0 ? reported.number()
                                             : std::max(GreatestNumber(state_), command.numbers_in_use()) + 1);
  record.set_id(reported.id());
  record.set_address(reported.address());
  record.set_address_version(std::max(record.address_version(), reported.address_version()));
  record.set_failure_domain(reported.failure_domain());
  record.set_region(reported.region());
  record.set_shard(reported.shard());
  record.set_metadata(reported.metadata());
  Change();
  *out_.result.mutable_node() = record;
  if (known == nullptr) {
    state_.nodes_.emplace(record.number(), std::move(record));
  } else {
    *FindNode(known->id()) = std::move(record);
  }
  return absl::OkStatus();
}

absl::Status Transition::Apply(const ChangeNodes& command) {
  for (const std::string& id : command.ids()) {
    if (FindNode(id) == nullptr)
      return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN, "a node has got another directory meanwhile");
  }
  if (command.change() == ChangeNodes::ONLY_NOTE) Change();
  for (const std::string& id : command.ids()) {
    v1::NodeRecord* const record = FindNode(id);
    const v1::NodeRecord before = *record;
    ChangeRecord(command, now_ms_, record);
    if (!google::protobuf::util::MessageDifferencer::Equals(before, *record)) Change();
  }
  return absl::OkStatus();
}

v1::NodeRecord* Transition::FindNode(const std::string& id) {
  const auto found = std::ranges::find_if(state_.nodes_, [&](const auto& node) { return node.second.id() == id; });
  return found == state_.nodes_.end() ? nullptr : &found->second;
}

void Transition::RetireNodesOf(const v1::Shard& shard) {
  for (const v1::ShardReplica& replica : shard.replicas()) {
    if (const v1::NodeRecord* const node = NodeOf(state_, shard.name(), replica.replica_id(), replica.endpoint()))
      FindNode(node->id())->set_stage(v1::NodeRecord::RETIRED);
  }
}

}  // namespace terrane::metadata
