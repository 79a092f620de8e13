#include "shard/server/disaster_services.h"

#include <future>
#include <utility>

#include "common/base/status.h"
#include "migration/ownership/state_records.h"
#include "net/rpc/unary.h"
#include "shard/server/replica_changes.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kTimeForAnEpochEntry(10);

class EpochService final : public v1::ShardEpochs::CallbackService {
 public:
  explicit EpochService(EpochServiceUses uses) : uses_(std::move(uses)), core_(*uses_.core) {}

  grpc::ServerUnaryReactor* Greet(grpc::CallbackServerContext* context, const v1::GreetReplicaRequest* request,
                                  v1::ReplicaGreeting* greeting) override {
    return rpc::RunBlocking(context, uses_.workers, [=, this](const rpc::Call&) {
      greeting->set_cluster(std::string(uses_.cluster->Get()));
      *greeting->mutable_shard() = DescribeShard();
      greeting->set_epoch(core_.applier->View()->epoch());
      greeting->set_feature_level(core_.applier->feature_level());
      if (!request->metadata().empty() && request->cluster() == greeting->cluster() &&
          request->epoch() >= greeting->epoch())
        uses_.on_metadata({request->metadata().begin(), request->metadata().end()});
      greeting->set_copy_revision(uses_.kept->revision());
      if (request->wants_copy()) *greeting->mutable_copy() = uses_.kept->Read();
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Survey(grpc::CallbackServerContext* context, const v1::SurveyShardRequest* request,
                                   v1::ShardSurvey* survey) override {
    return rpc::RunBlocking(context, uses_.workers, [=, this](const rpc::Call&) -> absl::Status {
      v1::ShardEntry entry;
      entry.mutable_begin_epoch()->set_epoch(request->epoch());
      TERRANE_RETURN_IF_ERROR(request->epoch() == 0 ? LeadingTerm().status() : Log(std::move(entry)));
      *survey->mutable_shard() = DescribeShard();
      TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*core_.store->View()));
      *survey->mutable_ownership() = ownership.Save();
      for (const auto& [copy, chunks] : ownership.copies()) {
        const std::shared_ptr<const IndexesOfCopy> schema = core_.applier->IndexesOf(copy);
        if (schema == nullptr) continue;
        v1::CopyIndexes& latest = (*survey->mutable_schemas())[schema->collection.value()];
        if (schema->schema_revision > latest.schema_revision()) latest = schema->Save();
      }
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Settle(grpc::CallbackServerContext* context, const v1::SettleShardRequest* request,
                                   v1::SettleShardResponse*) override {
    return rpc::RunBlocking(context, uses_.workers, [=, this](const rpc::Call&) -> absl::Status {
      const std::shared_ptr<const Ownership> before = core_.applier->View();
      v1::ShardEntry entry;
      *entry.mutable_settle_epoch() = request->entry();
      TERRANE_RETURN_IF_ERROR(Log(std::move(entry)));
      for (const OwnedChunk* const chunk : before->All()) {
        if (chunk->import && before->IsDead(chunk->move))
          uses_.imports->AttemptEnded({chunk->move.id, Attempt(UINT32_MAX)}, chunk->copy);
      }
      return absl::OkStatus();
    });
  }

 private:
  // Unlike ServingTerm, also for an only voter that waits for the metadata service to admit it.
  absl::StatusOr<Term> LeadingTerm() const {
    if (const replication::ReplicatedLog* const log = core_.proposer->log()) {
      if (const replication::LeaderState leader = log->Leader(); leader.is_leader && leader.ready_to_serve)
        return leader.term;
    }
    return core_.proposer->ServingTerm();
  }

  absl::Status Log(v1::ShardEntry entry) const {
    TERRANE_ASSIGN_OR_RETURN(const Term term, LeadingTerm());
    const auto ended = std::make_shared<std::promise<absl::Status>>();
    std::future<absl::Status> outcome = ended->get_future();
    core_.proposer->Propose(term, std::move(entry),
                            [ended, proposer = core_.proposer](const replication::ProposeResult& result) {
                              ended->set_value(proposer->StatusOf(result));
                            });
    if (outcome.wait_for(kTimeForAnEpochEntry) == std::future_status::ready) return outcome.get();
    return Unavailable("the replicas of shard ", core_.shard, " have not stored the entry in time");
  }

  v1::Shard DescribeShard() const {
    v1::Shard shard;
    shard.set_name(core_.shard);
    if (core_.proposer->log() == nullptr) return shard;
    const Membership membership = MembersOf(*core_.proposer->log());
    shard.set_configuration(membership.position.value());
    for (const replication::MemberStatus& member : membership.members) {
      v1::ShardReplica& replica = *shard.add_replicas();
      replica.set_replica_id(member.replica.value());
      replica.set_endpoint(member.replica == uses_.replica ? uses_.endpoint() : member.address);
      replica.set_learner(!member.voter);
      replica.set_non_voter(member.non_voter);
      replica.set_group(member.group);
    }
    return shard;
  }

  const EpochServiceUses uses_;
  const Core& core_;
};

class LeaseService final : public v1::ShardLeases::CallbackService {
 public:
  explicit LeaseService(const Core* core) : core_(*core) {}

  grpc::ServerUnaryReactor* Renew(grpc::CallbackServerContext* context, const v1::RenewLeasesRequest* request,
                                  v1::RenewLeasesResponse*) override {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call&, rpc::Done done) {
      if (const absl::StatusOr<Term> term = core_.proposer->ServingTerm(); !term.ok()) return done(term.status());
      // A later leader may have taken a chunk back.
      core_.proposer->log()->ReadIndex([this, request, done = std::move(done)](const absl::Status& leads) {
        done(leads.ok() ? CheckKeepsOldCopies(*request) : leads);
      });
    });
  }

 private:
  absl::Status CheckKeepsOldCopies(const v1::RenewLeasesRequest& request) const {
    const std::shared_ptr<const Ownership> ownership = core_.applier->View();
    for (const v1::RenewLeasesRequest::Lease& lease : request.leases()) {
      if (!ownership->KeepsOldCopy(CopyId(lease.copy_id()), lease.key(), MigrationId(lease.move())))
        return FailedPrecondition("shard ", core_.shard, " no longer keeps the old copy of move ", lease.move());
    }
    return absl::OkStatus();
  }

  const Core& core_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeEpochService(EpochServiceUses uses) {
  return std::make_unique<EpochService>(std::move(uses));
}

std::unique_ptr<grpc::Service> MakeLeaseService(const Core* core) {
  return std::make_unique<LeaseService>(core);
}

}  // namespace terrane::shard
