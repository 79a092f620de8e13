#include "shard/server/admin_service.h"

#include <future>
#include <memory>
#include <set>
#include <utility>

#include "cluster/routing/library_versions.h"
#include "common/base/status.h"
#include "document/shard_key.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "migration/transfer/background_audit.h"
#include "migration/transfer/export_reader.h"
#include "migration/transfer/pacer.h"
#include "net/rpc/unary.h"
#include "shard/jobs/compactor.h"
#include "shard/jobs/index_audit.h"
#include "shard/jobs/replica_comparison.h"
#include "shard/server/describe_copies.h"
#include "shard/server/replica_changes.h"
#include "shard/write/session_lists.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::seconds kBehindWait{5};  // how long a lagging replica may take to catch up
// A description is wanted most when a shard is in trouble, so it hardly waits.
constexpr std::chrono::milliseconds kDescribeWait{100};
// The sizes of collections are for clients, which expect to see their writes.
constexpr std::chrono::milliseconds kSizesWait{1000};

// Counts the documents that are stored under a wrong key: their content has another shard key or id.
absl::StatusOr<int64_t> CountMisplaced(const Core& core, const CallState& call, const storage::ReadView& view,
                                       const OwnedChunk& chunk) {
  document::ShardKeyPattern pattern;
  if (!chunk.shard_key.empty()) {
    TERRANE_ASSIGN_OR_RETURN(pattern, document::ShardKeyPattern::Parse(chunk.shard_key));
  }
  int64_t misplaced = 0;
  int visited = 0;
  auto cursor = view.Documents(chunk.copy, chunk.range, /*for_scan=*/true);
  for (; cursor->Valid(); cursor->Next()) {
    if (++visited % kCheckEvery == 0) TERRANE_RETURN_IF_ERROR(call.Check(*core.clock));
    const auto shard_key =
        pattern.by_insertion() ? std::string(cursor->shard_key()) : pattern.EncodeWithNulls(cursor->document());
    const auto id = document::EncodeIdFromDocument(cursor->document());
    if (!shard_key.ok() || !id.ok() || *shard_key != cursor->shard_key() || *id != cursor->id()) ++misplaced;
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return misplaced;
}

// Each voter may lead after the switch, and the former owner may be gone by then. So the audit of a move lasts until this
// replica has the chunk's old versions.
void WaitForOldVersions(const Core& core, const v1::AuditRequest& request, v1::AuditResponse* response) {
  const KeyRange range = FromProto(request.range());
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  const OwnedChunk* const chunk = ownership->Find(CopyId(request.copy_id()), range);
  if (response->under_way() || chunk == nullptr) return;
  const std::optional<uint64_t> bytes = core.applier->history().ProgressOfImport(chunk->collection, range);
  if (!bytes) return;
  response->Clear();
  response->set_under_way(true);
  response->set_bytes(static_cast<int64_t>(*bytes));
}

void PaceHashing(const Core& core, int64_t bytes, const rpc::Call& call) {
  if (core.pacer != nullptr)
    core.pacer->Pace(bytes / Pacer::kHashedForOneCopied, Pacer::Side::kSource, core.pacer->UsualPace(),
                     [&] { return call.cancelled(); });
}

// Lowers the priority of the calling thread, like the next function.
absl::StatusOr<v1::HashViewResponse> HashGently(const Core& core, const v1::HashViewRequest& request,
                                                const rpc::Call& call) {
  YieldToRequests();
  const IdleWork work;
  return core.applier->kept_views().Hash(request, [&] {
    PaceHashing(core, kScanStepBytes, call);
    return !call.cancelled();
  });
}

absl::StatusOr<v1::AuditIndexesResponse> AuditIndexesGently(const Core& core, CopyId copy, const rpc::Call& call) {
  YieldToRequests();
  TERRANE_ASSIGN_OR_RETURN(const auto view, core.store->View(copy));
  const IdleWork work;
  return FindWrongEntries(core, *view, copy, KeyRange(), [&](size_t bytes) {
    PaceHashing(core, static_cast<int64_t>(bytes), call);
    return call.cancelled() ? absl::CancelledError("the call was cancelled") : absl::OkStatus();
  });
}

absl::Status AwaitPositionOfAudit(const Core& core, uint64_t position) {
  if (position == 0) return absl::OkStatus();
  const Position applied = core.store->WaitAppliedBeyond(Position(position - 1), kBehindWait);
  if (applied.value() >= position) return absl::OkStatus();
  return Unavailable("this replica has applied ", applied.value(), ", but the request needs ", position);
}

class AdminService final : public v1::ShardAdmin::CallbackService {
 public:
  AdminService(const Core* core, StatisticsCollector* statistics, Executor* steps, Executor* slow,
               std::function<v1::ExportCounters()> exported, std::function<std::string()> waiting,
               std::function<bool(const absl::Status&)> rejoin)
      : core_(*core),
        statistics_(*statistics),
        steps_(steps),
        slow_(slow),
        audits_(core->store,
                {.await_segments = [core](CopyId copy) { return core->applier->pending_segments().Await(copy); }}),
        exported_(std::move(exported)),
        waiting_(std::move(waiting)),
        rejoin_(std::move(rejoin)) {}

  grpc::ServerUnaryReactor* Describe(grpc::CallbackServerContext* context, const v1::DescribeRequest* request,
                                     v1::DescribeResponse* response) override {
    // All workers may be waiting for a disk that hangs.
    if (request->brief() && !request->has_planned_index() && !request->libraries()) {
      return rpc::RunBlocking(context, nullptr, [this, response](const rpc::Call&) {
        DescribeWithoutDisk(response);
        if (!response->leader()) statistics_.AddReplicas(response->mutable_statistics());  // they name the leader
        return absl::OkStatus();
      });
    }
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) -> absl::Status {
      response->set_shard(core_.shard);
      response->set_leader(core_.proposer->ServingTerm().ok());
      if (request->libraries()) {
        *response->mutable_libraries() = routing::OwnLibraryVersions();
        return absl::OkStatus();
      }
      if (request->has_planned_index()) {
        response->set_refuses_index(!CheckLibraries(request->planned_index()).ok());
        return absl::OkStatus();
      }
      if (request->has_dropped_records()) {
        TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
        return DescribeSessions(*core_.store->View(storage::CopyReferences::ForRetries()),
                                core_.applier->dropped_records().Copies(), request->dropped_records(), response);
      }
      AwaitAnswered(core_, request->copies().empty() ? kDescribeWait : kSizesWait).IgnoreError();
      DescribeWithoutDisk(response);
      if (exported_) *response->mutable_exported() = exported_();
      TERRANE_RETURN_IF_ERROR(DescribeCopies(core_, *request, response));
      if (!request->copies().empty()) return absl::OkStatus();
      *response->mutable_statistics() = statistics_.Collect();
      TERRANE_ASSIGN_OR_RETURN(const auto copies, core_.store->ListCopies());
      for (const storage::CopyOnDisk& copy : copies) {
        if (!core_.applier->dropped_records().Has(copy.copy)) response->add_copies_on_disk(copy.copy.value());
      }
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Audit(grpc::CallbackServerContext* context, const v1::AuditRequest* request,
                                  v1::AuditResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call& call) -> absl::Status {
      if (request->run() != 0) {
        TERRANE_ASSIGN_OR_RETURN(*response, audits_.Ask(*request));
        WaitForOldVersions(core_, *request, response);
        return absl::OkStatus();
      }
      if (!request->any_replica()) {
        TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
        TERRANE_RETURN_IF_ERROR(AwaitAnswered(core_, kBehindWait));
      }
      CallState state{call.deadline(), [&call] { return call.cancelled(); }};
      TERRANE_ASSIGN_OR_RETURN(*response, shard::Audit(core_, state, *request));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Measure(grpc::CallbackServerContext* context, const v1::MeasureRequest*,
                                    v1::MeasureResponse* response) override {
    return rpc::RunBlocking(context, steps_, [this, response](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
      TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*core_.store->View()));
      *response = core_.counts->load.Measure(ownership);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* KeepView(grpc::CallbackServerContext* context, const v1::KeepViewRequest* request,
                                     v1::StepResponse* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) -> absl::Status {
      v1::ShardEntry entry;
      *entry.mutable_keep_view() = request->entry();
      TERRANE_ASSIGN_OR_RETURN(const EntryResult kept, core_.proposer->ProposeAndWait(std::move(entry), kBehindWait));
      response->set_position(kept.position.value());
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* AuditIndexes(grpc::CallbackServerContext* context, const v1::AuditIndexesRequest* request,
                                         v1::AuditIndexesResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call& call) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(AwaitPositionOfAudit(core_, request->min_position()));
      const auto audit = [&] { return AuditIndexesGently(core_, CopyId(request->copy_id()), call); };
      TERRANE_ASSIGN_OR_RETURN(*response, std::async(std::launch::async, audit).get());
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* RepairIndexEntries(grpc::CallbackServerContext* context, const v1::RepairIndexes* request,
                                               v1::StepResponse* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) -> absl::Status {
      v1::ShardEntry entry;
      *entry.mutable_repair_indexes() = *request;
      TERRANE_ASSIGN_OR_RETURN(const EntryResult done, core_.proposer->ProposeAndWait(std::move(entry), kBehindWait));
      response->set_position(done.position.value());
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* HashView(grpc::CallbackServerContext* context, const v1::HashViewRequest* request,
                                     v1::HashViewResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call& call) -> absl::Status {
      const auto hash = [&] {
        return std::async(std::launch::async, HashGently, std::cref(core_), std::cref(*request), std::cref(call)).get();
      };
      absl::StatusOr<v1::HashViewResponse> hashed = hash();
      // A follower may not have applied the entry yet.
      const MonotonicTime end = core_.clock->Now() + kBehindWait;
      while (absl::IsNotFound(hashed.status()) && core_.clock->Now() < end && !call.cancelled()) {
        core_.store->WaitAppliedBeyond(core_.store->AppliedPosition(), kDescribeWait);
        hashed = hash();
      }
      TERRANE_ASSIGN_OR_RETURN(*response, std::move(hashed));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* GetRunningDigests(grpc::CallbackServerContext* context,
                                              const v1::RunningDigestsRequest* request,
                                              v1::RunningDigests* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, AnswerComparison(core_, *request));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Compact(grpc::CallbackServerContext* context, const v1::CompactStoreRequest*,
                                    v1::CompactStoreResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, response](const rpc::Call& call) -> absl::Status {
      AwaitAnswered(core_, kDescribeWait).IgnoreError();
      TERRANE_ASSIGN_OR_RETURN(const storage::CompactResult result,
                               CompactStore(core_, /*least_percent=*/0, [&call] { return call.cancelled(); }));
      response->set_freed_bytes(static_cast<int64_t>(result.freed_bytes));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Rejoin(grpc::CallbackServerContext* context, const v1::RejoinRequest* request,
                                   v1::RejoinResponse*) override {
    return rpc::RunBlocking(context, steps_, [this, request](const rpc::Call&) {
      return rejoin_ && rejoin_(DataLoss(request->why())) ? absl::OkStatus()
                                                          : FailedPrecondition("no other voter has the data");
    });
  }

  grpc::ServerUnaryReactor* ChangeReplica(grpc::CallbackServerContext* context,
                                          const v1::ChangeShardReplicaRequest* request,
                                          v1::ChangeShardReplicaResponse* response) override {
    return rpc::RunBlocking(context, slow_, [this, request, response](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, shard::ChangeReplica(core_, *request));
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* StepDown(grpc::CallbackServerContext* context, const v1::ShardStepDownRequest* request,
                                     v1::ShardStepDownResponse* response) override {
    return rpc::RunBlocking(context, steps_, [this, request, response](const rpc::Call&) -> absl::Status {
      TERRANE_ASSIGN_OR_RETURN(*response, shard::StepDown(core_, *request));
      return absl::OkStatus();
    });
  }

 private:
  void DescribeWithoutDisk(v1::DescribeResponse* response) const {
    response->set_shard(core_.shard);
    response->set_leader(core_.proposer->ServingTerm().ok());
    response->set_applied(core_.store->AppliedPosition().value());
    if (const auto* log = core_.proposer->log()) response->set_problem(log->Statistics().held_up);
    if (response->problem().empty() && waiting_) response->set_problem(waiting_());
  }

  const Core& core_;
  StatisticsCollector& statistics_;
  Executor* const steps_;
  Executor* const slow_;
  BackgroundAudits audits_;
  const std::function<v1::ExportCounters()> exported_;
  const std::function<std::string()> waiting_;
  const std::function<bool(const absl::Status&)> rejoin_;  // returns false if there is no other voter
};

}  // namespace

absl::Status AwaitAnswered(const Core& core, std::chrono::milliseconds limit) {
  replication::ReplicatedLog* log = core.proposer->log();
  if (log == nullptr) return Unavailable("the log of this replica is not open");
  auto applied = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> future = applied->get_future();
  log->ReadIndex([applied](absl::Status status) { applied->set_value(std::move(status)); });
  if (future.wait_for(limit) == std::future_status::ready) return future.get();
  return Unavailable("this replica has not applied all its writes after ", limit.count(), " ms");
}

absl::StatusOr<v1::AuditResponse> Audit(const Core& core, const CallState& call, const v1::AuditRequest& request) {
  const CopyId copy(request.copy_id());
  const KeyRange range = FromProto(request.range());
  TERRANE_RETURN_IF_ERROR(AwaitPositionOfAudit(core, request.min_position()));
  TERRANE_ASSIGN_OR_RETURN(const auto view, core.store->View(copy));
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view, copy));
  v1::AuditResponse response;
  response.set_position(view->AppliedPosition().value());
  ChunkDigest running;
  ChunkDigest scanned;
  std::string reached = range.min;
  bool reached_end = false;
  for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
    if (!chunk->range.Overlaps(range)) continue;
    if (!range.Contains(chunk->range) || chunk->range.min != reached) break;
    reached_end = chunk->range.max == range.max;
    if (chunk->range.max) reached = *chunk->range.max;
    running += chunk->digest;
    TERRANE_ASSIGN_OR_RETURN(const ChunkDigest digest, storage::ScanDigest(*view, copy, chunk->range, [&](uint64_t) {
                               return call.Check(*core.clock);
                             }));
    scanned += digest;
    TERRANE_ASSIGN_OR_RETURN(const int64_t misplaced, CountMisplaced(core, call, *view, *chunk));
    response.set_misplaced(response.misplaced() + misplaced);
    TERRANE_ASSIGN_OR_RETURN(std::string wrong, CompareIndexes(core, call, *view, copy, chunk->range));
    if (!wrong.empty()) response.set_index_problem(std::move(wrong));
  }
  if (!reached_end) {
    return rpc::WithReason(NotFound("copy ", copy.value(), " has no chunks that make up ", range.ToString()),
                           v1::ErrorDetail::NO_SUCH_CHUNK);
  }
  *response.mutable_scanned() = storage::ToProto(scanned);
  *response.mutable_running() = storage::ToProto(running);
  if (scanned != running) {
    response.set_detail(StrCat("on disk: ", scanned.ToString(), "; running digest: ", running.ToString()));
  } else if (response.misplaced() > 0) {
    response.set_detail(StrCat(response.misplaced(), " documents are stored under a wrong key"));
  }
  return response;
}

std::unique_ptr<grpc::Service> MakeAdminService(const Core* core, StatisticsCollector* statistics, Executor* steps,
                                                Executor* slow, std::function<v1::ExportCounters()> exported,
                                                std::function<std::string()> waiting,
                                                std::function<bool(const absl::Status&)> rejoin) {
  return std::make_unique<AdminService>(core, statistics, steps, slow, std::move(exported), std::move(waiting),
                                        std::move(rejoin));
}

}  // namespace terrane::shard
