// Commands for the cluster's id, its shards and its settings.
#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "cluster/access/login_mode.h"
#include "common/base/start_number.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/compatibility.h"
#include "common/limits/request_settings.h"
#include "metadata/state/transition.h"

namespace terrane::metadata {
namespace {

constexpr size_t kMaxShardNameBytes = 120;

v1::ShardReplica* FindReplica(v1::Shard* shard, uint64_t id) {
  for (auto& replica : *shard->mutable_replicas()) {
    if (replica.replica_id() == id) return &replica;
  }
  return nullptr;
}

// Checks the directory with which a replica has started. Returns what is wrong with it, or "". `alone`: the replica is
// the only voter, so no peer would notice a wrong directory.
std::string JudgeDirectory(const std::string& shard, const v1::ShardReplica& replica, const v1::ShardReplica& known,
                           bool alone) {
  if (replica.incarnation() == 0 || known.incarnation() == 0) return "";
  const std::string who = StrCat("the directory of replica ", replica.replica_id(), " of ", shard);
  if (replica.incarnation() == known.incarnation() && IsOldCopy(replica.start(), known.start())) {
    const uint64_t count = StartCount(known.start());
    return StrCat(who, " is an old copy: it has already had start ", count, ", and this is ",
                  count == StartCount(replica.start()) ? "another start " : "start ", StartCount(replica.start()));
  }
  if (replica.incarnation() != known.incarnation() && alone) {
    return StrCat(who,
                  " is empty or belongs to another replica, although this replica has stored data before; check that "
                  "the right disk is mounted");
  }
  return "";
}

bool IsOnlyVoter(const v1::Shard& shard, uint64_t id) {
  return std::all_of(shard.replicas().begin(), shard.replicas().end(),
                     [&](const v1::ShardReplica& replica) { return replica.learner() || replica.replica_id() == id; });
}

// The shard's leader names its replicas and its own directory. What is known of the other replicas' directories is
// kept. Returns why the command is refused, or "".
std::string ReplaceReplicas(const v1::MetadataCommand::RegisterShard& command, uint64_t configuration,
                            v1::Shard* shard) {
  v1::Shard before = *shard;
  shard->clear_replicas();
  shard->set_configuration(configuration);
  for (const auto& replica : command.replicas()) {
    v1::ShardReplica* added = shard->add_replicas();
    *added = replica;
    const v1::ShardReplica* known = FindReplica(&before, replica.replica_id());
    if (known == nullptr) continue;
    if (std::string why = JudgeDirectory(command.name(), replica, *known, false); !why.empty()) return why;
    if (replica.incarnation() != 0) continue;
    added->set_incarnation(known->incarnation());
    added->set_start(known->start());
  }
  return "";
}

// The replicas are known already, but the leader may have another directory, or may have started again. Returns why the
// command is refused, or "".
std::string NoteDirectories(const v1::MetadataCommand::RegisterShard& command, v1::Shard* shard) {
  for (const auto& replica : command.replicas()) {
    v1::ShardReplica* known = FindReplica(shard, replica.replica_id());
    if (known == nullptr || replica.incarnation() == 0) continue;
    if (std::string why = JudgeDirectory(command.name(), replica, *known, false); !why.empty()) return why;
    known->set_incarnation(replica.incarnation());
    known->set_start(replica.start());
  }
  return "";
}

// Replicas register themselves. Returns why one of them is refused, or "". A replica with an old, foreign or empty disk
// must not vote (trap T51). Its peers would notice such a disk. For the only voter of a shard, this is the only check.
std::string AnnounceReplicas(const v1::MetadataCommand::RegisterShard& command, v1::Shard* shard) {
  for (const auto& replica : command.replicas()) {
    v1::ShardReplica* known = FindReplica(shard, replica.replica_id());
    if (known == nullptr) {
      // Once the shard's leader has named the replicas, only the leader can add one.
      if (shard->configuration() == 0) *shard->add_replicas() = replica;
      continue;
    }
    const bool alone = IsOnlyVoter(*shard, replica.replica_id());
    if (std::string why = JudgeDirectory(command.name(), replica, *known, alone); !why.empty()) return why;
    // A replica that does not name its directory only asks for the cluster's id.
    if (replica.incarnation() == 0 && known->incarnation() != 0) continue;
    known->set_endpoint(replica.endpoint());
    known->set_incarnation(replica.incarnation());
    known->set_start(replica.start());
  }
  return "";
}

// A replica claims to be the only voter of its shard, so it would lead without any other vote. That is wrong if --join
// was forgotten, if its disk is not mounted, or if it has been removed from the shard. The shard's members do not
// contact a replica that is not one of them, so it would not learn this from them.
std::string AnnounceOnlyVoter(const v1::MetadataCommand::RegisterShard& command, v1::Shard* shard) {
  const v1::ShardReplica& replica = command.replicas(0);
  const std::string who = StrCat("replica ", replica.replica_id(), " of ", command.name());
  // The log entry that creates a shard's replica group has position 1.
  const uint64_t known_as_of = std::max<uint64_t>(shard->configuration(), 1);
  if (command.only_voter_as_of() > known_as_of) return ReplaceReplicas(command, command.only_voter_as_of(), shard);
  if (command.only_voter_as_of() < known_as_of && !IsOnlyVoter(*shard, replica.replica_id())) {
    return StrCat(who, " claims to be the only voter as of log position ", command.only_voter_as_of(),
                  ", but as of position ", known_as_of,
                  " the shard has other replicas: the directory is new, an old copy, or that of a removed replica; to "
                  "add a new replica, start it with --join");
  }
  if (!IsOnlyVoter(*shard, replica.replica_id()) ||
      (shard->replicas_size() > 0 && FindReplica(shard, replica.replica_id()) == nullptr)) {
    return StrCat(who, " would create the shard again, but the shard already has replicas; start this one with --join");
  }
  v1::MetadataCommand::RegisterShard itself;
  itself.set_name(command.name());
  *itself.add_replicas() = replica;
  return AnnounceReplicas(itself, shard);
}

}  // namespace

absl::Status Transition::Apply(const v1::MetadataCommand::InitializeCluster& command) {
  if (command.cluster().empty()) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN, "the cluster's id is empty");
  }
  if (!state_.cluster_.empty()) {
    if (state_.cluster_ == command.cluster()) return absl::OkStatus();
    return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN,
                  StrCat("this is cluster ", state_.cluster_, ", not ", command.cluster()));
  }
  Change();
  state_.cluster_ = command.cluster();
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::RegisterShard& command) {
  if (command.name().empty() || command.name().size() > kMaxShardNameBytes) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("a shard's name has 1 to ", kMaxShardNameBytes, " bytes"));
  }
  if (state_.IsRemoved(command.name())) return LiveShard(command.name()).status();
  auto known = state_.shards_.find(command.name());
  v1::Shard shard;
  if (known != state_.shards_.end()) shard = known->second;
  shard.set_name(command.name());
  for (const auto& replica : command.replicas()) {
    if (replica.replica_id() == 0 || replica.endpoint().empty()) {
      return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                    StrCat("a replica of ", command.name(), " without an id or an endpoint"));
    }
  }
  std::string why;
  if (command.only_voter_as_of() > 0) {
    if (command.replicas_size() == 0 || command.replicas(0).incarnation() == 0) {
      return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                    StrCat("the only voter of ", command.name(), " does not name its directory"));
    }
    why = AnnounceOnlyVoter(command, &shard);
  } else if (command.configuration() > shard.configuration()) {
    why = ReplaceReplicas(command, command.configuration(), &shard);
  } else if (command.configuration() > 0) {
    if (command.configuration() < shard.configuration()) return absl::OkStatus();
    why = NoteDirectories(command, &shard);
  } else {
    why = AnnounceReplicas(command, &shard);
  }
  if (!why.empty()) return Refuse(absl::StatusCode::kFailedPrecondition, v1::ErrorDetail::UNKNOWN, why);
  if (shard.replicas_size() == 0) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("shard ", command.name(), " without replicas"));
  }
  if (known != state_.shards_.end() && google::protobuf::util::MessageDifferencer::Equals(known->second, shard)) {
    return absl::OkStatus();
  }
  Change();
  *out_.delta.add_shards() = shard;
  state_.shards_[command.name()] = std::move(shard);
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::RaiseLevel& command) {
  if (command.level() <= state_.feature_level_) return absl::OkStatus();
  Change();
  // Collections may have been dropped or renamed without a trace until now.
  if (!ServesStreams() && command.level() >= kChangeStreamsLevel && state_.next_collection_id_ > 1)
    state_.names_known_after_ = hybrid_time_;
  if (state_.feature_level_ < kOptionsLevel && command.level() >= kOptionsLevel && state_.next_collection_id_ > 1)
    state_.schemas_known_after_ = hybrid_time_;
  if (command.level() >= kOptionsLevel) out_.delta.set_feature_level(command.level());
  state_.feature_level_ = command.level();
  return absl::OkStatus();
}

absl::Status Transition::Apply(const v1::MetadataCommand::SetSetting& command) {
  if (command.name().empty() || command.name().size() > kMaxShardNameBytes) {
    return Refuse(absl::StatusCode::kInvalidArgument, v1::ErrorDetail::UNKNOWN,
                  StrCat("a setting's name has 1 to ", kMaxShardNameBytes, " bytes"));
  }
  if (command.has_expected() && state_.Setting(command.name()) != command.expected()) {
    return Refuse(absl::StatusCode::kAborted, v1::ErrorDetail::UNKNOWN,
                  StrCat(command.name(), " does not have the expected value"));
  }
  const auto set = [this](const std::string& name, const std::string& value) {
    if (state_.Setting(name) == value) return;
    Change();
    out_.settings = true;
    if (name == kCertificatesSetting) out_.delta.set_certificates(value.empty() ? kAnyCertificates : value);
    if (name == kCompatibilitySetting) out_.delta.set_compatibility(value.empty() ? kCompatibleWithVersion01 : value);
    if (value.empty()) {
      state_.settings_.erase(name);
    } else {
      state_.settings_[name] = value;
    }
    if (IsRequestSetting(name)) *out_.delta.mutable_request_settings() = state_.SettingsForRequests();
    if (name == access::kSha1Setting) state_.WriteUsers(out_.delta.mutable_users());
  };
  set(command.name(), command.value());
  for (const v1::SettingValue& other : command.others()) set(other.name(), other.value());
  return absl::OkStatus();
}

}  // namespace terrane::metadata
