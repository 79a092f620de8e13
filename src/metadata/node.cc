#include "metadata/node.h"

#include "common/base/status.h"
#include "metadata/state/command_level.h"
#include "metadata/waiting.h"
#include "net/rpc/status.h"

namespace terrane::metadata {

using replication::ProposeOutcome;
using replication::ProposeResult;

absl::Status ToStatus(const v1::CommandResult& result) {
  if (result.code() == 0) return absl::OkStatus();
  absl::Status status(static_cast<absl::StatusCode>(result.code()), result.message());
  return rpc::WithDetail(std::move(status), result.detail());
}

Node::Node(Options options, MetadataStateMachine* machine)
    : options_(std::move(options)), machine_(machine), registry_(options_.clock) {
  machine_->SetDecorator([this](v1::WatchEvent* event) {
    for (auto& shard : *event->mutable_shards()) {
      registry_.Decorate(&shard);
      shard.clear_statistics();
    }
  });
}

Node::~Node() = default;

void Node::SetAddress(std::string address) {
  std::lock_guard lock(address_mutex_);
  address_ = std::move(address);
}

std::vector<replication::MemberStatus> Node::Members() const {
  std::vector<replication::MemberStatus> members = log().Members();
  std::lock_guard lock(address_mutex_);
  for (replication::MemberStatus& member : members) {
    if (member.replica == options_.replica && !address_.empty()) member.address = address_;
  }
  return members;
}

void Node::PublishMembers() {
  v1::WatchEvent event;
  for (replication::MemberStatus& member : Members()) {
    if (!member.address.empty()) event.add_metadata(std::move(member.address));
  }
  machine_->PublishVolatile(std::move(event));
}

absl::Status Node::CheckLeader() const {
  const replication::LeaderState leader = log().Leader();
  if (leader.is_leader && leader.ready_to_serve) return absl::OkStatus();
  if (leader.is_leader) return rpc::NotLeader("");  // elected, but still applying its log
  std::string endpoint;
  for (const replication::MemberStatus& member : log().Members()) {
    if (leader.leader && member.replica == *leader.leader && member.replica != options_.replica)
      endpoint = member.address;
  }
  if (const std::string why = log().Statistics().held_up; !why.empty() && endpoint.empty()) {
    return Annotate(rpc::NotLeader(""), why);
  }
  return rpc::NotLeader(endpoint);
}

absl::Status Node::CheckLevel(uint32_t level) const {
  if (level <= machine_->FeatureLevel()) return absl::OkStatus();
  return FailedPrecondition("this needs feature level ", level, ", and the cluster has ", machine_->FeatureLevel(),
                            ": run `terrane upgrade finish` when all processes have the new version");
}

absl::Status Node::Barrier(MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckLeader());
  if (log().HasLease()) return absl::OkStatus();
  Waiting<absl::Status> waiting;
  log().ReadIndex([waiting](absl::Status status) { waiting.Set(std::move(status)); });
  auto status = waiting.Wait(deadline);
  if (!status) return Unavailable("the other metadata nodes did not confirm in time that this one leads");
  if (absl::IsUnavailable(*status)) {
    TERRANE_RETURN_IF_ERROR(CheckLeader());
  }
  return *status;
}

void Node::AwaitFirstShard(MonotonicTime deadline) const {
  constexpr std::chrono::seconds kFirstShardRegisters(10);
  if (!options_.expects_shard) return;
  machine_->WaitUntil(std::min(deadline, started_ + kFirstShardRegisters),
                      [](const State& state) { return !state.shards().empty(); });
}

void Node::Propose(Term term, v1::MetadataCommand command,
                   std::function<void(absl::StatusOr<v1::CommandResult>)> done) {
  if (absl::Status known = CheckLevel(LevelOf(command)); !known.ok()) return done(std::move(known));
  // Protobuf writes a string that is not UTF-8, but does not read it. Such an entry would stop every replica for good.
  if (!v1::MetadataCommand().ParseFromString(command.SerializeAsString()))
    return done(InvalidArgument("the request has a text that is not UTF-8"));
  if (command.now_ms() == 0) command.set_now_ms(options_.clock->Wall().count());
  const uint64_t time = command_times_.Begin();
  if (CheckLevel(kChangeStreamsLevel).ok()) command.set_hybrid_time(time);
  log().Propose(term, command.SerializeAsString(), [this, time, done = std::move(done)](ProposeResult result) {
    command_times_.End(time);
    switch (result.outcome) {
      case ProposeOutcome::kApplied:
        if (!result.status.ok()) return done(result.status);
        return done(std::any_cast<v1::CommandResult>(std::move(result.value)));
      case ProposeOutcome::kNotInLog:
        return done(result.status.ok() ? Unavailable("not proposed") : result.status);
      case ProposeOutcome::kUnknown:
        return done(Aborted("it is not known whether the command will be applied"));
    }
  });
}

absl::StatusOr<v1::CommandResult> Node::Commit(v1::MetadataCommand command, MonotonicTime deadline) {
  TERRANE_RETURN_IF_ERROR(CheckLeader());
  const bool repeatable = !command.request_id().empty();
  Waiting<absl::StatusOr<v1::CommandResult>> waiting;
  Propose(log().Leader().term, std::move(command),
          [waiting](absl::StatusOr<v1::CommandResult> result) { waiting.Set(std::move(result)); });
  auto result = waiting.Wait(deadline);
  if (!result || absl::IsAborted(result->status())) {
    absl::StatusCode code = repeatable ? absl::StatusCode::kUnavailable : absl::StatusCode::kAborted;
    return rpc::WithReason(MakeStatus(code, "the metadata service cannot tell whether this was done; ",
                                      repeatable ? "repeat the call with the same request_id"
                                                 : "check whether it was before you repeat the call"),
                           v1::ErrorDetail::OUTCOME_UNKNOWN);
  }
  if (absl::IsUnavailable(result->status())) {
    TERRANE_RETURN_IF_ERROR(CheckLeader());
  }
  TERRANE_RETURN_IF_ERROR(result->status());
  TERRANE_RETURN_IF_ERROR(ToStatus(**result));
  return *std::move(*result);
}

std::vector<std::string> Node::Endpoints(const std::string& shard) const {
  std::vector<std::string> endpoints;
  auto report = registry_.Find(shard);
  if (report && !report->leader_endpoint.empty()) endpoints.push_back(report->leader_endpoint);
  Read([&](const State& state) {
    if (const v1::Shard* known = state.FindShard(shard)) {
      for (const auto& replica : known->replicas()) {
        if (endpoints.empty() || replica.endpoint() != endpoints.front()) endpoints.push_back(replica.endpoint());
      }
    }
    if (state.IsRemoved(shard)) endpoints.clear();
  });
  return endpoints;
}

std::vector<v1::Migration> Node::ActiveMigrations() {
  return Read([](const State& state) {
    std::vector<v1::Migration> active;
    for (const auto& [id, record] : state.migrations()) {
      if (!migration::IsEnded(migration::StageOf(record))) active.push_back(record);
    }
    return active;
  });
}

std::optional<v1::Migration> Node::FindMigration(MigrationId id) {
  return Read([&](const State& state) -> std::optional<v1::Migration> {
    const v1::Migration* record = state.FindMigration(id.value());
    return record == nullptr ? std::nullopt : std::optional(*record);
  });
}

absl::StatusOr<migration::MoveContext> Node::ContextOf(const v1::Migration& record) {
  migration::MoveContext context;
  context.source_endpoints = Endpoints(record.source());
  const bool found = Read([&](const State& state) {
    const auto* entry = state.FindCollection(CollectionId(record.collection_id()));
    if (entry == nullptr) return false;
    context.collection = entry->record.name();
    context.shard_key = entry->record.shard_key();
    context.epoch = entry->record.epoch();
    context.may_free_chunk = state.feature_level() >= kWayBackLevel;
    context.may_have_locks = state.feature_level() >= kPrepareLevel;
    if (const v1::Migration* const partner = state.FindMigration(record.partner()))
      context.partner = migration::StageOf(*partner);
    context.waits_in_batch = state.WaitsInBatch(record);
    context.schema_revision = entry->record.schema_revision();
    context.name_revision = entry->record.name_revision();
    context.indexes.assign(entry->record.indexes().begin(), entry->record.indexes().end());
    if (entry->record.has_write_gate()) context.write_gate = entry->record.write_gate();
    if (entry->record.has_options()) context.options = entry->record.options();
    return true;
  });
  if (!found) return NotFound("collection ", record.collection_id(), " is gone");
  return context;
}

std::string Node::Setting(const std::string& name) {
  return Read([&](const State& state) { return state.Setting(name); });
}

}  // namespace terrane::metadata
