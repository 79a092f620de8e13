#include "simulation/shard/system_shard.h"

#include <algorithm>
#include <limits>

#include "migration/ownership/convert.h"
#include "net/rpc/status.h"
#include "shard/jobs/outcome_watch.h"
#include "shard/request_gate.h"
#include "shard/server/document_service.h"
#include "shard/transaction/transaction_path.h"
#include "simulation/shard/system_import.h"
#include "simulation/system.h"

namespace terrane::simulation {

using shard::EntryResult;

namespace {

constexpr uint64_t kKeptOplog = 40;
constexpr Time kOutcomeTick = 500ms;

}  // namespace

ShardReplica::ShardReplica(SimulatedSystem* system, RaftGroup* group, std::string name)
    : RaftReplica(&system->world, group, name),
      system_(*system),
      store_(&system->world, {.segments = &segments_, .checkpoints = &system->checkpoints, .name = std::move(name)}) {}

Position ShardReplica::OpenMachine() {
  hybrid_ = std::make_unique<HybridClock>(this);
  executor_ = std::make_unique<SimulatedExecutor>(this);
  timer_ = std::make_unique<SimulatedTimer>(this);
  shard::ShardHost::Options options;
  options.shard = shard();
  options.clock = this;
  options.leader_endpoint = [this] { return LeaderHint(); };
  options.on_serving = [this](Term) {
    for (const shard::OwnedChunk* chunk : applier()->View()->All()) {
      const bool fenced =
          chunk->state == shard::ChunkState::kWriteFenced || chunk->state == shard::ChunkState::kReadFenced;
      if (fenced) world().Probe("a fence met a leader change");
      if (chunk->state == shard::ChunkState::kComplete) world().Probe("K met a leader change");
    }
    if (applier()->locks().Any()) world().Probe("a lock met a leader change");
  };
  options.on_leader_stop = [this](Term) { EndTasks(); };
  options.hybrid = hybrid_.get();
  options.given_store = &store_;
  options.given_executor = executor_.get();
  options.given_timer = timer_.get();
  options.history.most_bytes = system_.history_bytes;
  options.history.on_wanted = [this] { After(Time(0), [this] { InheritHistories(); }); };
  if (system_.outcomes_expire) options.retry_lifetime = 800ms;
  auto host = shard::ShardHost::Open(std::move(options));
  if (!host.ok()) world().Fail(StrCat(name(), " does not open: ", host.status().ToString()));
  host_ = *std::move(host);
  host_->mutable_core()->ask_metadata = [this] { PokeOutcomeWatch(); };
  host_->UseLog(this);
  const auto& groups = system_.shard_groups;
  const auto lane = std::ranges::find(groups, &group(), &std::unique_ptr<RaftGroup>::get) - groups.begin();
  host_->proposer().SetLane({static_cast<uint32_t>(lane), TimeLane::StepFor(groups.size())});
  methods_ = {};
  shard::AddDocumentMethods(&host_->core(), &host_->reads(), &host_->writes(), &methods_);
  std::vector<std::string> endpoints;
  for (const auto& node : system_.meta_nodes) endpoints.push_back(node->name());
  metadata_.SetEndpoints(std::move(endpoints));
  forgetting_ = false;
  indexing_ = false;
  After(kOutcomeTick, [this] { WatchOutcomes(); });
  After(kOutcomeTick, [this] { BuildIndexes(); });
  doubts_ = {};
  inheriting_.clear();
  After(kOutcomeTick, [this] { WatchDoubts(); });
  return store_.AppliedPosition();
}

void ShardReplica::CloseMachine(bool power) {
  host_->Stop();
  EndTasks();
  ReapTasks();
  undecided_since_.clear();
  outcome_poked_ = false;
  index_steps_.clear();
  host_.reset();
  store_.PowerCut(power && store_.undurable() > 0 ? world().random().Below(store_.undurable() + 1) : 0);
}

// ---- documents ------------------------------------------------------------------------------------------------------

void ShardReplica::Serve(uint16_t method, const google::protobuf::MessageLite& request, Time timeout,
                         Reply<Message> reply) {
  const auto* const modify = dynamic_cast<const v1::ShardModifyRequest*>(&request);
  const auto* const write = dynamic_cast<const v1::ShardWriteRequest*>(&request);
  if (modify != nullptr || write != nullptr) {
    const shard::Verdict verdict = applier()->View()->CheckKey(
        shard::RouteOf(write != nullptr ? write->route() : modify->route()),
        write != nullptr ? write->statements(0).shard_key() : modify->key().shard_key(), /*write=*/true);
    if (verdict.kind == shard::Verdict::Kind::kServeByProof) world().Probe("served by proof");
  }
  if (const auto* statement = dynamic_cast<const v1::ShardEvaluateRequest*>(&request)) {
    if (!statement->claims().empty()) world().Probe("repeated transaction claimed documents");
  }
  if (const auto* locks = dynamic_cast<const v1::ShardLocksRequest*>(&request)) {
    if (!locks->lost().empty()) world().Probe("a proxy brought lost locks");
  }
  if (method == frames::kMethodOf<v1::ShardGetRequest> && HasLease()) world().Probe("read under the lease");
  simulation::Serve(*this, methods_, method, request, timeout,
                    [this, reply = std::move(reply)](const absl::StatusOr<Message>& answer) {
                      if (!alive()) return;
                      CountAnswer(answer);
                      reply(answer);
                    });
}

void ShardReplica::CountAnswer(const absl::StatusOr<Message>& answer) {
  if (answer.ok()) {
    if (const auto* written = dynamic_cast<const v1::ShardWriteResponse*>(answer->get())) {
      if (written->results(0).repeated()) world().Probe("a retry found its record");
    } else if (const auto* modified = dynamic_cast<const v1::ShardModifyResponse*>(answer->get())) {
      if (modified->repeated()) world().Probe("a retry found its record");
    } else if (const auto* inserted = dynamic_cast<const v1::ShardInsertResponse*>(answer->get())) {
      if (inserted->outcomes(0).repeated()) world().Probe("a retry found its record");
    }
    return;
  }
  if (world().tracing()) world().Trace(StrCat(name(), " refuses: ", answer.status().ToString()));
  switch (rpc::ReasonOf(answer.status())) {
    case v1::ErrorDetail::CHUNK_FENCED:
      return world().Probe("request refused by a fence");
    case v1::ErrorDetail::STALE_ROUTE:
      return world().Probe("stale route");
    case v1::ErrorDetail::ROUTE_AHEAD:
      return world().Probe("request ahead of its shard");
    case v1::ErrorDetail::DOCUMENT_LOCKED:
      return world().Probe("request waited for a lock");
    case v1::ErrorDetail::CHUNK_MOVING:
      return world().Probe("transaction waited for a move");
    default:
      return;
  }
}

namespace {
struct ShardCheckpoint {
  storage::MemoryData data;
};
}  // namespace

std::shared_ptr<const void> ShardReplica::Checkpoint() {
  return std::make_shared<const ShardCheckpoint>(ShardCheckpoint{store_.data()});
}

absl::Status ShardReplica::Install(const std::shared_ptr<const void>& checkpoint) {
  const std::string path = StrCat(name(), "-checkpoint");
  system_.checkpoints[path] = std::static_pointer_cast<const ShardCheckpoint>(checkpoint)->data;
  absl::Status status = applier()->InstallCheckpoint(path);
  system_.checkpoints.erase(path);
  return status;
}

void ShardReplica::Upkeep() {
  if (store_.HasDrops()) store_.RunJanitor();
  const uint64_t applied = store_.AppliedPosition().value();
  if (applied > kKeptOplog) applier()->AllowOplogTrim(Position(applied - kKeptOplog));
  ReapTasks();
  if (!system_.outcomes_expire || !Serving()) return;
  for (const v1::ShardEntry& entry : ExpiredOutcomes(/*with_prepared=*/false))
    host_->proposer().Propose(entry, [](const absl::StatusOr<EntryResult>&) {});
}

// The records of plain writes and of batches stay, because clients may repeat those only while the records live.
std::vector<v1::ShardEntry> ShardReplica::ExpiredOutcomes(bool with_prepared) {
  std::vector<v1::ShardEntry> entries;
  const int64_t now_ms = host_->proposer().LogWall().count();
  const auto ownership = applier()->View();
  for (const shard::OwnedChunk* chunk : ownership->All()) {
    const auto view = store_.View(chunk->copy);
    if (chunk->state != shard::ChunkState::kOwned || !view.ok()) continue;
    v1::ShardEntry entry;
    v1::ExpireRetries* expire = entry.mutable_expire_retries();
    expire->set_copy_id(chunk->copy.value());
    *expire->mutable_range() = shard::ToProto(chunk->range);
    expire->set_before_ms(now_ms);
    for (const auto cursor = (*view)->Retries(chunk->copy, chunk->range); cursor->Valid(); cursor->Next()) {
      v1::RetryRecord record;
      record.ParseFromString(std::string(cursor->record()));
      const bool of_batch = cursor->id() != cursor->shard_key();
      if (record.decision() == v1::RetryRecord::NO_TRANSACTION || of_batch || record.expires_ms() >= now_ms) continue;
      if (record.has_prepared() != with_prepared) continue;
      v1::Change* change = expire->add_removed();
      change->set_shard_key(std::string(cursor->shard_key()));
      change->set_id(std::string(cursor->id()));
      change->set_retry(std::string(cursor->record()));
      change->set_retry_removed(true);
    }
    if (!expire->removed().empty()) entries.push_back(std::move(entry));
  }
  return entries;
}

void ShardReplica::FirstApplied(const raft::Entry& entry, const replication::ApplyResult& result) {
  if (entry.type != raft::EntryType::kNormal) return;
  v1::ShardEntry parsed;
  parsed.ParseFromArray(entry.data.view().data(), static_cast<int>(entry.data.view().size()));
  system_.ledger.ShardApplied(*this, entry.index, parsed, result);
}

// ---- proposals ------------------------------------------------------------------------------------------------------

void ShardReplica::ProposeEntry(v1::ShardEntry entry, std::function<void(absl::StatusOr<EntryResult>)> done) {
  if (entry.has_complete()) {
    done = [this, done = std::move(done)](absl::StatusOr<EntryResult> result) {
      if (rpc::ReasonOf(result.status()) == v1::ErrorDetail::OUTCOME_UNKNOWN) {
        world().Probe("K was proposed and its leader lost office");
      }
      done(std::move(result));
    };
  }
  // The attempt that it belongs to may be over when its turn comes.
  auto propose = [this, entry = std::move(entry), done = std::move(done)] {
    entry.has_fence() ? host_->core().transactions->Fence(entry, done) : host_->proposer().Propose(entry, done);
  };
  if (!world().Chance(system_.slow_proposal_permille)) return propose();
  After(world().Between(5ms, system_.winding_up ? 20ms : 2500ms), propose);
}

absl::Status ShardReplica::TakeOverTime(uint64_t time) {
  absl::Status status = host_->proposer().TakeOverTime(time);
  if (!status.ok()) world().Probe("the source's clock was too far ahead");
  return status;
}

void ShardReplica::TakeOverLocks(CopyId copy, const v1::HandedLocks* locks) {
  if (locks != nullptr && !locks->holders().empty()) world().Probe("a new owner took over locks");
  host_->core().transactions->TakeOverLocks(copy, locks);
}

void ShardReplica::ReadIndex(std::function<void(absl::Status)> done) {
  world().Probe("read by read index");
  RaftReplica::ReadIndex(std::move(done));
}

Time ShardReplica::SlowProposal() {
  World& world = this->world();
  if (!world.Chance(system_.slow_proposal_permille / 2)) return Time(0);
  return world.Between(1ms, system_.faults && world.Chance(400) ? 2500ms : 20ms);
}

// ---- segment files that are missing at apply ------------------------------------------------------------------------

bool ShardReplica::FetchForApply(const raft::Entry& stopped, const absl::Status& status, std::function<void()> again) {
  v1::ShardEntry entry;
  entry.ParseFromArray(stopped.data.view().data(), static_cast<int>(stopped.data.view().size()));
  if (!absl::IsNotFound(status)) return false;
  if (!entry.has_ingest_segment() && !entry.has_index_build_step()) return false;
  std::vector<storage::SegmentFile> files;
  for (const v1::SegmentFile& file : entry.ingest_segment().files()) files.push_back(storage::FromProto(file));
  for (const v1::SegmentFile& file : entry.index_build_step().files()) files.push_back(storage::FromProto(file));
  world().Probe("segment file fetched at apply");
  FetchFiles(store_.Missing(files), std::move(again));
  return true;
}

void ShardReplica::FetchFiles(std::vector<std::string> names, std::function<void()> again) {
  if (names.empty()) return again();
  auto* peer = static_cast<ShardReplica*>(group().replicas[world().random().Below(group().replicas.size())]);
  using File = std::shared_ptr<const storage::MemorySegment>;
  world().Call<File>(
      this, peer, "file", 200ms, [peer, name = names.back()](auto reply) { reply(peer->FindFile(name)); },
      [this, names, again = std::move(again)](absl::StatusOr<File> file) mutable {
        if (file.ok() && *file != nullptr) {
          segments_[names.back()] = *file;
          names.pop_back();
        }
        After(1ms, [this, names = std::move(names), again = std::move(again)] { FetchFiles(names, again); });
      });
}

// ---- what became of a switch ----------------------------------------------------------------------------------------

void ShardReplica::PokeOutcomeWatch() {
  if (std::exchange(outcome_poked_, true)) return;
  After(Time(0), [this] { WatchOutcomes(); });
}

void ShardReplica::WatchOutcomes() {
  const bool poked = std::exchange(outcome_poked_, false);
  if (!poked) After(kOutcomeTick, [this] { WatchOutcomes(); });
  if (!Serving()) return;
  if (!poked) Beat();
  std::map<std::pair<MigrationId, CopyId>, Time> still;
  for (const shard::OwnedChunk* chunk : applier()->View()->All()) {
    const bool undecided = chunk->state == shard::ChunkState::kWriteFenced ||
                           chunk->state == shard::ChunkState::kReadFenced ||
                           chunk->state == shard::ChunkState::kComplete;
    if (!undecided) continue;
    const std::pair key(chunk->move.id, chunk->copy);
    auto seen = undecided_since_.find(key);
    const Time since = seen == undecided_since_.end() ? world().now() : seen->second;
    still.emplace(key, since);
    if (poked || world().now() - since >= kOutcomeTick) AskForOutcome(*chunk);
  }
  undecided_since_ = std::move(still);
}

void ShardReplica::AskForOutcome(const shard::OwnedChunk& chunk) {
  const std::string endpoint = metadata_.Current();
  MetaNode* node = system_.FindMeta(endpoint);
  world().Call<v1::GetMigrationResponse>(
      this, node, "get migration", 1000ms,
      [node, id = chunk.move.id.value()](auto reply) { node->GetMigration(id, std::move(reply)); },
      [this, endpoint, chunk](absl::StatusOr<v1::GetMigrationResponse> answer) {
        if (!answer.ok()) return (void)metadata_.Failed(endpoint, answer.status());
        metadata_.Learn(endpoint);
        auto entry = shard::EntryForOutcome(chunk, *answer);
        if (!entry) return;
        world().Probe("a shard asked what became of a switch");
        ProposeEntry(*std::move(entry), [](const absl::StatusOr<EntryResult>&) {});
      });
}

void ShardReplica::Beat() {
  if (forgetting_ || !applier()->View()->MayForgetMoves(MigrationId(std::numeric_limits<uint64_t>::max()))) return;
  const std::string endpoint = metadata_.Current();
  MetaNode* node = system_.FindMeta(endpoint);
  world().Call<v1::ShardHeartbeatResponse>(
      this, node, "heartbeat", 1000ms, [node](auto reply) { node->ShardHeartbeat(std::move(reply)); },
      [this, endpoint](absl::StatusOr<v1::ShardHeartbeatResponse> answer) {
        if (!answer.ok()) return (void)metadata_.Failed(endpoint, answer.status());
        metadata_.Learn(endpoint);
        if (forgetting_ || !Serving() || !applier()->View()->MayForgetMoves(MigrationId(answer->dead_below()))) return;
        forgetting_ = true;
        v1::ShardEntry entry;
        entry.mutable_forget_moves()->set_below(answer->dead_below());
        ProposeEntry(std::move(entry), [this](const absl::StatusOr<EntryResult>&) { forgetting_ = false; });
      });
}

}  // namespace terrane::simulation
