#include "metadata/server/metadata_service.h"

#include <deque>
#include <set>

#include "absl/strings/str_split.h"
#include "common/base/endpoint.h"
#include "common/base/hybrid_clock.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/certificate_setting.h"
#include "common/limits/request_settings.h"
#include "common/runtime/executor.h"
#include "common/runtime/logging.h"
#include "metadata/node.h"
#include "metadata/nodes/node_survey.h"
#include "metadata/replica_set_election.h"
#include "metadata/server/event_parts.h"
#include "metadata/server/find_shard.h"
#include "metadata/server/question_relay.h"
#include "metadata/shard_claims.h"
#include "metadata/state/losses.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::metadata {
namespace {

// With more, a proxy that asks for new routes waits for them on its stream, which has only the changes.
constexpr size_t kRecordsOfQuickAnswer = 256;

// A drop or a rename leaves two records in the routes: the former name, and the time of the change.
size_t RecordsOfRoutes(const State& state) {
  return state.chunk_count() + 2 * state.name_changes().size();
}

constexpr int kMetadataThreads = 8;
constexpr std::chrono::seconds kMetadataDeadline(5);
constexpr size_t kProxyQuestionsAtOnce = 32;
constexpr std::chrono::seconds kTimeForAnswers(2);

using EventStream = rpc::ServerStream<v1::WatchEvent>;

v1::TimeLane LaneOfShard(const State& state, std::string_view shard) {
  const auto& shards = state.shards();
  v1::TimeLane lane;
  lane.set_step(TimeLane::StepFor(shards.size()));
  lane.set_number(static_cast<uint32_t>(std::distance(shards.begin(), shards.find(shard))) % lane.step());
  return lane;
}

// Sends the events of one subscription to its client, as fast as the client reads them.
class Watcher : public std::enable_shared_from_this<Watcher> {
 public:
  Watcher(std::shared_ptr<EventStream> stream, bool in_parts, Executor* executor,
          std::function<absl::Status()> why_cut_off, std::function<void(Watcher*)> ended)
      : stream_(std::move(stream)),
        in_parts_(in_parts),
        executor_(executor),
        why_cut_off_(std::move(why_cut_off)),
        ended_(std::move(ended)) {}

  void Start(Node& node, Revision from) {
    auto subscription = node.machine().Subscribe(from, [self = weak_from_this()] {
      if (auto watcher = self.lock()) watcher->PostPump();
    });
    {
      std::lock_guard lock(mutex_);
      if (!over_) subscription_ = std::move(subscription);
    }
    subscription.reset();  // if the watcher has ended; outside our lock, because this takes the hub's lock
    stream_->OnCancel([self = weak_from_this()] {
      if (auto watcher = self.lock()) watcher->PostEnd();
    });
    Pump();
  }

  // A proxy that does not read its stream misses questions.
  void Ask(const v1::ProxyQuestion& question) {
    const auto event = std::make_shared<v1::WatchEvent>();
    *event->mutable_question() = question;
    if (std::lock_guard lock(mutex_); questions_.size() < kProxyQuestionsAtOnce) questions_.push_back(event);
    PostPump();
  }

  void End(absl::Status status) {
    std::unique_ptr<WatchHub::Subscription> subscription;
    {
      std::lock_guard lock(mutex_);
      if (over_) return;
      over_ = true;
      subscription = std::move(subscription_);
    }
    stream_->Finish(std::move(status));
    ended_(this);
  }

 private:
  // These run on the executor: the hub calls PostPump while it holds its lock, and gRPC calls PostEnd in its callbacks.
  void PostPump() {
    (void)executor_->Post([self = shared_from_this()] { self->Pump(); });
  }
  void PostEnd() {
    if (!executor_->Post([self = shared_from_this()] { self->End(absl::CancelledError("the client went away")); })) {
      End(absl::CancelledError("the client went away"));
    }
  }

  void Pump() {
    SharedEvent event;
    bool cut_off = false;
    {
      std::lock_guard lock(mutex_);
      if (over_ || writing_ || !subscription_) return;
      event = parts_.Next();
      if (!event) event = subscription_->Next();
      if (event && in_parts_ && event->chunks_size() > kChunksInAPart) event = (parts_ = EventParts(event)).Next();
      if (!event) cut_off = subscription_->cut_off();
      if (!event && !questions_.empty()) {
        event = std::move(questions_.front());
        questions_.pop_front();
      }
      writing_ = event != nullptr;
    }
    if (cut_off) return End(why_cut_off_());
    if (!event) return;
    stream_->WriteThen(*event, [self = shared_from_this()](bool ok) {
      if (!ok) return self->PostEnd();
      {
        std::lock_guard lock(self->mutex_);
        self->writing_ = false;
      }
      self->PostPump();
    });
  }

  const std::shared_ptr<EventStream> stream_;
  const bool in_parts_;
  Executor* const executor_;
  const std::function<absl::Status()> why_cut_off_;
  const std::function<void(Watcher*)> ended_;
  std::mutex mutex_;
  std::unique_ptr<WatchHub::Subscription> subscription_;
  bool writing_ = false;
  EventParts parts_;  // of the event that is being written
  std::deque<SharedEvent> questions_;
  bool over_ = false;
};

// A peer without an IP address is on this machine, such as the proxy of the leader's own node. Others find it at the
// leader's host.
std::string ReachablePeer(const Node& leader, const std::string& peer) {
  if (peer.starts_with("ip")) return peer;
  for (const replication::MemberStatus& member : leader.Members()) {
    if (member.leads && !member.address.starts_with("unix:")) return "ip:" + member.address;
  }
  return peer;
}

v1::FsyncLocks LocksForShards(const State& state) {
  v1::FsyncLocks locks;
  locks.set_revision(state.revision().value());
  const std::vector<std::string> words = absl::StrSplit(state.Setting(kWriteLocksSetting), ' ', absl::SkipEmpty());
  for (const std::string& word : words) {
    if (!word.starts_with(kWaitingLockPrefix)) locks.add_ids(word);
  }
  return locks;
}

}  // namespace

class MetadataService::Impl final : public v1::Metadata::CallbackService {
 public:
  Impl(Node* node, MustWait must_wait)
      : node_(*node),
        must_wait_(std::move(must_wait)),
        executor_("metadata", kMetadataThreads),
        watch_executor_("watch", 2) {}

  grpc::ServerWriteReactor<v1::WatchEvent>* Watch(grpc::CallbackServerContext* context,
                                                  const v1::WatchRequest* request) override {
    return rpc::RunStream<v1::WatchEvent>(
        context, &executor_,
        [this, from = Revision(request->from_revision()), name = request->watcher(), in_parts = request->in_parts(),
         answerer = request->answerer(), endpoint = request->endpoint(), level = request->feature_level(),
         icu = request->icu(), peer = context->peer()](std::shared_ptr<EventStream> stream) {
          // After the barrier, the first event is at least as new as anything that the subscriber has seen at other
          // nodes.
          if (auto status = node_.Barrier(node_.clock()->Now() + kMetadataDeadline); !status.ok()) {
            return stream->Finish(status);
          }
          const v1::ProxyInfo proxy = DescribeProxy(endpoint, level, ReachablePeer(node_, peer), icu);
          if (auto status = MayHaveRoutes(proxy.feature_level(), from); !status.ok()) return stream->Finish(status);
          auto watcher = std::make_shared<Watcher>(
              std::move(stream), in_parts, &watch_executor_,
              [this] {
                auto status = node_.CheckLeader();
                return status.ok() ? Aborted("reading route changes too slowly; subscribe again for a snapshot")
                                   : status;
              },
              [this](Watcher* ended) {
                node_.proxies().Remove(ended);
                relay_.Remove(ended);
                std::lock_guard lock(mutex_);
                std::erase_if(watchers_, [ended](const auto& watcher) { return watcher.get() == ended; });
              });
          {
            std::lock_guard lock(mutex_);
            watchers_.insert(watcher);
          }
          node_.proxies().Add(watcher.get(), proxy, name, from.value());
          relay_.Add(watcher.get(), answerer, proxy.endpoint(),
                     [weak = watcher->weak_from_this()](const v1::ProxyQuestion& question) {
                       if (const auto alive = weak.lock()) alive->Ask(question);
                     });
          // This node may have lost the lead since the barrier, and ended all watchers before this one was added.
          if (auto status = node_.CheckLeader(); !status.ok()) return watcher->End(status);
          watcher->Start(node_, from);
          node_.PublishMembers();
        });
  }

  grpc::ServerUnaryReactor* ConfirmRoutes(grpc::CallbackServerContext* context, const v1::ConfirmRoutesRequest* request,
                                          v1::ConfirmRoutesResponse*) override {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call&, const rpc::Done& done) {
      node_.proxies().Confirm(*request, node_.clock()->Now());
      done(absl::OkStatus());
    });
  }

  grpc::ServerUnaryReactor* AskProxies(grpc::CallbackServerContext* context, const v1::ProxyQuestion* question,
                                       v1::ProxyAnswers* answers) override {
    return rpc::RunBlocking(context, &question_executor_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      *answers = relay_.Ask(*question, kTimeForAnswers);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* AnswerQuestion(grpc::CallbackServerContext* context, const v1::ProxyAnswer* answer,
                                           v1::ProxyAnswerReceipt*) override {
    return rpc::RunBlocking(context, &watch_executor_, [=, this](const rpc::Call&) {
      relay_.Answer(*answer);
      return node_.CheckLeader();
    });
  }

  grpc::ServerUnaryReactor* TakeEntryWork(grpc::CallbackServerContext* context, const v1::EntryReport* report,
                                          v1::EntryWork* work) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      *work = node_.entry_passes().Exchange(*report, node_.clock()->Now());
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ReplicaSetHeartbeat(grpc::CallbackServerContext* context,
                                                const v1::ReplicaSetHeartbeatRequest* request,
                                                v1::ReplicaSetView* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this, peer = context->peer()](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      TERRANE_RETURN_IF_ERROR(Annotate(CheckEndpoint(request->address()), "address"));
      v1::ReplicaSetHeartbeatRequest heard = *request;
      heard.set_address(DescribeProxy(request->address(), 0, ReachablePeer(node_, peer)).endpoint());
      // Drivers send their writes to the primary, so it should be near the leaders.
      const std::vector<std::string> preferred = node_.Read(PreferredRegionsOf);
      if (!preferred.empty() && heard.region() != preferred.front()) heard.set_declines(true);
      std::lock_guard lock(elections_mutex_);
      *response = elections_[heard.name()].Heartbeat(heard, node_.clock()->Now(), node_.clock()->Wall());
      return absl::OkStatus();
    });
  }

  // Not on executor_, whose threads may all wait for a slow disk.
  grpc::ServerUnaryReactor* CompareClocks(grpc::CallbackServerContext* context, const v1::CompareClocksRequest* request,
                                          v1::CompareClocksResponse* response) override {
    return rpc::RunBlocking(context, &clock_executor_,
                            [=, this](const rpc::Call&) { return node_.clock_judge().Answer(*request, response); });
  }

  grpc::ServerUnaryReactor* GetRoutes(grpc::CallbackServerContext* context, const v1::GetRoutesRequest* request,
                                      v1::WatchEvent* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call& call) -> absl::Status {
      const MonotonicTime deadline = call.DeadlineOr(kMetadataDeadline);
      TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
      TERRANE_RETURN_IF_ERROR(MayHaveRoutes(request->feature_level(), Revision(request->known_revision())));
      const Revision least(request->min_revision());
      if (!node_.machine().WaitUntil(deadline, [least](const State& state) { return state.revision() >= least; })) {
        return Unavailable("this node has not reached revision ", least.value(), " yet");
      }
      if (!request->watches() || node_.Read(RecordsOfRoutes) <= kRecordsOfQuickAnswer) {
        *response = node_.machine().Routes();
        return absl::OkStatus();
      }
      response->set_on_stream(true);
      response->set_revision(node_.Read([](const State& state) { return state.revision().value(); }));
      node_.machine().PublishVolatile({});
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* GetMigration(grpc::CallbackServerContext* context, const v1::GetMigrationRequest* request,
                                         v1::GetMigrationResponse* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call& call) -> absl::Status {
      const std::string cluster = node_.Read([](const State& state) { return state.cluster(); });
      if (!cluster.empty() && !request->cluster().empty() && request->cluster() != cluster)
        return FailedPrecondition("this is cluster ", cluster, ", not ", request->cluster());
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kMetadataDeadline)));
      TERRANE_RETURN_IF_ERROR(node_.epoch_guard().CheckEpoch(request->epoch()));
      return node_.Read([&](const State& state) -> absl::Status {
        response->set_dead_below(state.dead_below());
        if (request->id() < state.dead_below()) return absl::OkStatus();
        const v1::Migration* record = state.FindMigration(request->id());
        if (record == nullptr) {
          // A missing record does not prove that nothing was committed (trap T64), so this is an error and not an
          // answer.
          return rpc::WithReason(NotFound("no move ", request->id(), " was ever registered here"),
                                 v1::ErrorDetail::NO_SUCH_MIGRATION);
        }
        *response->mutable_migration() = *record;
        return absl::OkStatus();
      });
    });
  }

  grpc::ServerUnaryReactor* FindShard(grpc::CallbackServerContext* context, const v1::FindShardRequest* request,
                                      v1::FindShardResponse* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.Barrier(call.DeadlineOr(kMetadataDeadline)));
      TERRANE_RETURN_IF_ERROR(node_.epoch_guard().CheckEpoch(request->epoch()));
      // Otherwise each collection would count as dropped.
      if (node_.Read([](const State& state) { return state.IsBlank(); })) return Unavailable("no shard has registered");
      TERRANE_ASSIGN_OR_RETURN(*response, node_.Read([&](const State& state) { return FindShardIn(state, *request); }));
      for (const std::string& endpoint : node_.Endpoints(response->route().shard())) response->add_endpoints(endpoint);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* RegisterShard(grpc::CallbackServerContext* context, const v1::RegisterShardRequest* request,
                                          v1::RegisterShardResponse* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call& call) -> absl::Status {
      const MonotonicTime deadline = call.DeadlineOr(kMetadataDeadline);
      TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline));
      const std::string cluster = node_.Read([](const State& state) { return state.cluster(); });
      if (cluster.empty()) return Unavailable("the cluster has no id yet; try again");
      if (!request->cluster().empty() && request->cluster() != cluster) {
        return FailedPrecondition("shard ", request->shard(), " belongs to cluster ", request->cluster(),
                                  "; this is cluster ", cluster);
      }
      TERRANE_RETURN_IF_ERROR(
          CheckShardsView(request->epoch(), request->copy_revision(), request->cluster(), request->replicas()));
      TERRANE_RETURN_IF_ERROR(CheckNotRemoved(request->shard()));
      response->set_bound_certificates(
          node_.Read([](const State& state) { return state.Setting(kCertificatesSetting) == kBoundCertificates; }));
      response->set_archived_ms(node_.Read([](const State& state) { return ArchivedByAll(state.archives()); }));
      if (request->replica_id() == 0 && request->replicas().empty() &&
          node_.Read([&](const State& state) { return state.FindShard(request->shard()) != nullptr; })) {
        response->set_cluster(cluster);
        return absl::OkStatus();  // the replica only asks whether its shard was removed
      }
      if (request->only_voter_as_of() > 0 && must_wait_) {
        if (const std::string why = must_wait_(request->shard()); !why.empty()) return Unavailable(why);
      }
      TERRANE_RETURN_IF_ERROR(node_.Read([&](const State& state) {
        const v1::Shard* known = state.FindShard(request->shard());
        // For older claims, the state has better reasons to refuse them, such as a disk that is not mounted.
        if (known == nullptr || request->only_voter_as_of() <= known->configuration()) return absl::OkStatus();
        return CheckGroup(request->replicas(), *known);
      }));
      v1::MetadataCommand command;
      command.mutable_register_shard()->set_name(request->shard());
      *command.mutable_register_shard()->mutable_replicas() = request->replicas();
      for (auto& replica : *command.mutable_register_shard()->mutable_replicas()) {
        if (replica.replica_id() != request->replica_id()) continue;
        replica.set_incarnation(request->start().incarnation());
        replica.set_start(request->start().start());
      }
      command.mutable_register_shard()->set_only_voter_as_of(request->only_voter_as_of());
      command.set_request_id(NewUniqueBytes());
      TERRANE_RETURN_IF_ERROR(node_.Commit(std::move(command), deadline).status());
      TERRANE_RETURN_IF_ERROR(NoteFailureDomain(*request, deadline));
      node_.registry().Registered(request->shard());
      node_.Read([&](const State& state) { *response->mutable_time_lane() = LaneOfShard(state, request->shard()); });
      response->set_cluster(cluster);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ShardHeartbeat(grpc::CallbackServerContext* context,
                                           const v1::ShardHeartbeatRequest* request,
                                           v1::ShardHeartbeatResponse* response) override {
    return rpc::RunBlocking(context, &executor_, [=, this](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      TERRANE_RETURN_IF_ERROR(
          CheckShardsView(request->epoch(), request->copy_revision(), request->cluster(), request->replicas()));
      const auto find = [&](const State& state) -> std::optional<v1::Shard> {
        const v1::Shard* known = state.FindShard(request->shard());
        return known == nullptr ? std::nullopt : std::optional(*known);
      };
      auto shard = node_.Read(find);
      if (!shard) {
        TERRANE_RETURN_IF_ERROR(CheckNotRemoved(request->shard()));
        return rpc::WithReason(NotFound("shard ", request->shard(), " is not registered"),
                               v1::ErrorDetail::NO_SUCH_SHARD);
      }
      TERRANE_RETURN_IF_ERROR(CheckGroup(request->replicas(), *shard));
      TERRANE_RETURN_IF_ERROR(CheckLeads(*request, *shard));
      if (HasNews(*request, *shard)) {
        // The members or the leader's directory have changed. Clients get the new members with the routes.
        v1::MetadataCommand command;
        command.mutable_register_shard()->set_name(request->shard());
        *command.mutable_register_shard()->mutable_replicas() = request->replicas();
        command.mutable_register_shard()->set_configuration(request->configuration());
        command.set_request_id(NewUniqueBytes());
        TERRANE_RETURN_IF_ERROR(node_.Commit(std::move(command), call.DeadlineOr(kMetadataDeadline)).status());
        shard = node_.Read(find);
      }
      if (shard && node_.CheckLevel(kVersion02Level).ok()) {
        if (std::optional<v1::MetadataCommand> command = NewsOfRegions(*request, *shard)) {
          command->set_request_id(NewUniqueBytes());
          TERRANE_RETURN_IF_ERROR(node_.Commit(*std::move(command), call.DeadlineOr(kMetadataDeadline)).status());
          shard = node_.Read(find);
        }
      }
      if (node_.registry().Heard(*request) && shard) {
        v1::WatchEvent event;
        *event.add_shards() = *std::move(shard);
        node_.machine().PublishVolatile(std::move(event));
      }
      // A later leader may have forced a rollback.
      const bool leads = node_.Barrier(call.DeadlineOr(kMetadataDeadline)).ok();
      response->set_wall_ms(node_.clock()->Wall().count());
      node_.Read([&](const State& state) {
        response->set_renews_leases(leads && !HasMissedForcedRollback(state, request->shard()));
        response->set_dead_below(state.dead_below());
        response->set_archived_ms(ArchivedByAll(state.archives()));
        response->set_feature_level(state.feature_level());
        *response->mutable_time_lane() = LaneOfShard(state, request->shard());
        response->set_writes_are_locked(!state.Setting(kWriteLocksSetting).empty());
        if (state.feature_level() >= kVersion03Level) *response->mutable_fsync_locks() = LocksForShards(state);
      });
      for (replication::MemberStatus& member : node_.Members()) response->add_metadata(std::move(member.address));
      return absl::OkStatus();
    });
  }

  void CutOffWatchers() {
    std::set<std::shared_ptr<Watcher>> watchers;
    {
      std::lock_guard lock(mutex_);
      watchers.swap(watchers_);
    }
    for (const auto& watcher : watchers) watcher->End(rpc::NotLeader(""));
  }

  void Stop() {
    CutOffWatchers();
    executor_.Stop();
    question_executor_.Stop();
    watch_executor_.Stop();
    clock_executor_.Stop();
  }

 private:
  absl::Status CheckNotRemoved(const std::string& shard) const {
    if (!node_.Read([&](const State& state) { return state.IsRemoved(shard); })) return absl::OkStatus();
    return rpc::WithReason(FailedPrecondition(WasRemoved(shard)), v1::ErrorDetail::SHARD_REMOVED);
  }

  absl::Status NoteFailureDomain(const v1::RegisterShardRequest& request, MonotonicTime deadline) {
    const bool is_new = node_.Read([&](const State& state) {
      const v1::Shard* const shard = state.FindShard(request.shard());
      if (shard == nullptr || state.feature_level() < kPlacementLevel) return false;
      const auto known = shard->failure_domains().find(request.replica_id());
      return (known == shard->failure_domains().end() ? "" : known->second) != request.failure_domain();
    });
    if (!is_new) return absl::OkStatus();
    v1::MetadataCommand command;
    command.set_request_id(NewUniqueBytes());
    command.mutable_note_failure_domain()->set_shard(request.shard());
    command.mutable_note_failure_domain()->set_replica_id(request.replica_id());
    command.mutable_note_failure_domain()->set_domain(request.failure_domain());
    return node_.Commit(std::move(command), deadline).status();
  }

  // A service without data must not answer for one that had it.
  absl::Status CheckShardsView(uint32_t epoch, uint64_t copy_revision, const std::string& cluster,
                               const google::protobuf::RepeatedPtrField<v1::ShardReplica>& replicas) {
    if (node_.Read([&](const State& state) { return !cluster.empty() && cluster != state.cluster(); }))
      return node_.epoch_guard().CheckEpoch(0);
    std::vector<std::string> endpoints;
    for (const v1::ShardReplica& replica : replicas) endpoints.push_back(replica.endpoint());
    if (copy_revision > 0 && !cluster.empty()) node_.epoch_guard().NoteFormerClient(endpoints);
    return node_.epoch_guard().CheckEpoch(epoch);
  }

  // A proxy with routes but without the users would let all clients in.
  absl::Status MayHaveRoutes(uint32_t level_of_proxy, Revision known) {
    EpochGuard& guard = node_.epoch_guard();
    if (node_.Read([known](const State& state) { return known > state.revision() && !state.cluster().empty(); }))
      guard.NoteFormerClient();
    TERRANE_RETURN_IF_ERROR(guard.AwaitAnswersOfShards(node_.clock()->Now() + kMetadataDeadline));
    TERRANE_RETURN_IF_ERROR(guard.CheckEpoch(EpochOf(known.value())));
    return node_.Read([&](const State& state) -> absl::Status {
      if (node_.options().first_admin && state.cluster().empty())
        return Unavailable("the cluster is creating its first administrator");
      if (state.users().empty() || level_of_proxy >= kUsersLevel) return absl::OkStatus();
      return FailedPrecondition(
          "this cluster has users, and the proxy is too old to check logins; start a newer version");
    });
  }

  Node& node_;
  std::mutex elections_mutex_;
  std::map<std::string, ReplicaSetElection> elections_;  // by the names of the sets
  const MustWait must_wait_;
  std::mutex mutex_;
  std::set<std::shared_ptr<Watcher>> watchers_;
  QuestionRelay relay_;
  Executor executor_;
  Executor watch_executor_;
  Executor clock_executor_{"meta-clocks", 1};
  Executor question_executor_{"questions", kProxyQuestionsAtOnce};
};

MetadataService::MetadataService(Node* node, MustWait must_wait)
    : impl_(std::make_unique<Impl>(node, std::move(must_wait))) {}
MetadataService::~MetadataService() {
  Stop();
}
grpc::Service* MetadataService::service() {
  return impl_.get();
}
void MetadataService::CutOffWatchers() {
  impl_->CutOffWatchers();
}
void MetadataService::Stop() {
  impl_->Stop();
}

}  // namespace terrane::metadata
