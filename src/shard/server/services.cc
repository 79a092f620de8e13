#include "shard/server/services.h"

#include <grpcpp/impl/service_type.h>

#include <algorithm>
#include <utility>

#include "cluster/health/process_reports.h"
#include "common/base/status.h"
#include "migration/transfer/background.h"
#include "migration/transfer/file_service.h"
#include "shard/server/admin_service.h"
#include "shard/server/backup_service.h"
#include "shard/server/change_service.h"
#include "shard/server/disaster_services.h"
#include "shard/server/document_service.h"
#include "shard/server/move_service.h"
#include "shard/server/transaction_service.h"
#include "shard/state/applier.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {
namespace {

constexpr std::chrono::seconds kGrace{1};

void HandOverAtFence(const Core* core, const v1::ReadOplogRequest& request, v1::OplogBatch* batch) {
  // Writes wait until the target has logged them.
  constexpr size_t kMostBytesOfKeyChanges = size_t{256} << 10;
  if (batch->entries().empty() || !batch->entries().rbegin()->entry().has_fence()) return;
  core->transactions->HandOverLocks(request, batch);
  const CollectionId collection(batch->entries().rbegin()->entry().collection_id());
  for (v1::KeyChangeRecord& change :
       core->applier->key_changes().Latest(collection, FromProto(request.range()), kMostBytesOfKeyChanges))
    *batch->add_key_changes() = std::move(change);
}

}  // namespace

void ServiceExecutors::Stop() {
  steps.Stop();
  slow.Stop();
  changes.Stop();
  backup_jobs.Stop();
}

Services::Services(const Uses& uses) : uses_(uses), slow_requests_(uses.options->slow_request) {}

Services::~Services() = default;

void Services::MakeServices(std::function<std::string()> waiting) {
  const ShardServerOptions& options = *uses_.options;
  ServiceExecutors& executors = *uses_.executors;
  const LocalReplica* const replica = uses_.replica;
  ShardHost* const host = &replica->host();
  const Core* const core = &host->core();
  SegmentFiles* const files = uses_.transfers->files();
  const auto hold = std::bind_front(&SegmentFiles::HoldOnMajority, files, MoveRef());

  statistics_ = std::make_unique<StatisticsCollector>(core, options.store_memory);
  splitter_ = std::make_unique<Splitter>(core);
  exports_ = ExportService::Make({.store = &host->store(),
                                  .ownership = [host] { return host->applier().View(); },
                                  .follows = [replica] { return replica->Follows(); },
                                  .committed = [replica] { return replica->Committed(); },
                                  .hand_over = std::bind_front(&HandOverAtFence, core),
                                  .pacer = uses_.transfers->pacer(),
                                  .samples = &core->counts->samples,
                                  .replay = std::bind_front(&ReadPath::Replay, &host->reads())});
  services_.push_back(MakeDocumentService(core, &host->reads(), &host->writes()));
  AddDocumentMethods(core, &host->reads(), &host->writes(), &methods_);
  if (options.listener == nullptr) loops_ = std::make_unique<frames::Loops>("shard-loop", rpc::LoopsOfServer());
  IndexStepOptions builds;
  builds.sort.memory = std::min<size_t>(builds.sort.memory, options.store_memory.write_buffer_bytes);
  builds.sort.threads = static_cast<size_t>(ThreadsOfOneJob());
  indexes_ = std::make_unique<IndexBuilder>(core, builds, hold);
  services_.push_back(MakeMoveService(core, splitter_.get(), uses_.transfers->imports(), &executors.steps,
                                      &executors.slow, indexes_.get(), uses_.pool));
  services_.push_back(MakeAdminService(
      core, statistics_.get(), &executors.steps, &executors.slow, [this] { return exports_->Counters(); },
      std::move(waiting), [replica](const absl::Status& why) { return replica->StartAgainFromPeers(why); }));
  services_.push_back(MakeBackupService(core, &executors.slow));
  services_.push_back(MakeShardBackupJobsService(core, hold, &executors.backup_jobs));
  services_.push_back(MakeChangeService(core, &executors.changes));
  services_.push_back(MakeTransactionService(core));
  services_.push_back(MakeFileService(files));
  services_.push_back(MakeEpochService({.core = core,
                                        .cluster = uses_.cluster,
                                        .kept = uses_.kept,
                                        .imports = uses_.transfers->imports(),
                                        .workers = &executors.steps,
                                        .replica = options.replica,
                                        .endpoint = [this] { return AdvertisedAddress(); },
                                        .on_metadata = uses_.on_metadata}));
  services_.push_back(MakeLeaseService(core));
  if (options.listener == nullptr) services_.push_back(health::MakeProcessReportService());
}

absl::Status Services::Listen(replication::GrpcTransport* transport, std::function<std::string()> waiting) {
  MakeServices(std::move(waiting));
  std::vector<grpc::Service*> services;
  services.reserve(services_.size() + 2);
  for (const auto& service : services_) services.push_back(service.get());
  services.push_back(exports_->service());
  if (transport != nullptr && transport->service() != nullptr) services.push_back(transport->service());
  const ShardServerOptions& options = *uses_.options;
  TERRANE_ASSIGN_OR_RETURN(
      server_, rpc::Server::Start({.address = options.listen,
                                   .tls = options.tls,
                                   .insecure = options.insecure,
                                   .introduction = "this is a replica of shard " + options.shard + "; ask a proxy",
                                   .hybrid_clock = uses_.hybrid,
                                   .methods = &methods_,
                                   .loops = loops_.get(),
                                   .listener = options.listener,
                                   .gate = options.listener == nullptr ? &slow_requests_ : nullptr,
                                   .cluster = [this] { return uses_.cluster->Get(); },
                                   .shard = [this] { return uses_.options->shard; }},
                                  services));
  return absl::OkStatus();
}

void Services::BeginStop() {
  if (server_) refuse_ = std::thread([this] { server_->Shutdown(kGrace); });
  uses_.replica->host().core().applier->recent_changes().Stop();
  if (exports_) exports_->Stop();
  uses_.transfers->files()->Stop();  // the builder may wait for a file that no peer sends
  if (indexes_) indexes_->Stop();
}

void Services::AwaitStop() {
  if (refuse_.joinable()) refuse_.join();
}

std::string Services::AdvertisedAddress() const {
  return uses_.options->advertise.empty() ? address() : uses_.options->advertise;
}

}  // namespace terrane::shard
