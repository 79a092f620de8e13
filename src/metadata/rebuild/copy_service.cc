#include "metadata/rebuild/copy_service.h"

#include <google/protobuf/util/message_differencer.h>

#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/rebuild/rebuild.h"
#include "net/rpc/unary.h"
#include "terrane/v1/disasters.stubs.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::milliseconds kLeastBetweenCopies(500);
// Each replica fetches each new copy. So a large one is renewed less often.
constexpr size_t kBytesOfACopyInAMillisecond = 100;

// Without what changes all the time, and what a rebuild can do without.
v1::MetadataState LastingPartOf(v1::MetadataState state) {
  state.clear_revision();
  state.clear_next_copy_id();
  state.clear_next_migration_id();
  state.clear_dead_below();
  for (v1::ArchiveRecord& archive : *state.mutable_archives()) {
    archive.clear_content();
    archive.clear_archived_ms();
  }
  return state;
}

class CopyService final : public v1::MetadataCopies::CallbackService {
 public:
  CopyService(Node* node, rpc::ChannelPool* pool, Executor* executor)
      : node_(*node), pool_(pool), executor_(executor) {}

  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::GetMetadataCopyRequest* request,
                                v1::MetadataCopy* answer) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      if (node_.Read([&](const State& state) { return state.IsBlank() || state.cluster() != request->cluster(); }))
        return Unavailable("this service has no data of cluster ", request->cluster());
      TERRANE_RETURN_IF_ERROR(node_.epoch_guard().CheckEpoch(EpochOf(request->known_revision())));
      const MutexLock lock(mutex_);
      Renew();
      if (request->known_revision() != copy_.state().revision()) *answer = copy_;
      answer->set_wall_ms(copy_.wall_ms());
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Rebuild(grpc::CallbackServerContext* context, const v1::RebuildEmptyServiceRequest* request,
                                    v1::RebuildMetadataResponse* response) override {
    return rpc::RunBlocking(context, executor_, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(node_.CheckLeader());
      const auto [cluster, is_blank] =
          node_.Read([](const State& state) { return std::pair(state.cluster(), state.IsBlank()); });
      if (!is_blank)
        return FailedPrecondition("the metadata service has a leader and its data, so it needs no rebuild");
      if (cluster.empty()) return Unavailable("the cluster has no id yet; try again");
      v1::RebuildMetadataRequest wanted = request->request();
      for (std::string& endpoint : node_.epoch_guard().EndpointsOfFormerClients())
        wanted.add_endpoints(std::move(endpoint));
      TERRANE_ASSIGN_OR_RETURN(RebuiltMetadata rebuilt,
                               RebuildFromShards(pool_, &node_.command_times().clock(), cluster, wanted));
      *response = std::move(rebuilt.report);
      return wanted.dry_run() ? absl::OkStatus() : InstallRebuiltState(node_, std::move(rebuilt.state));
    });
  }

 private:
  void Renew() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const MonotonicTime now = node_.clock()->Now();
    if (now < next_renewal_) return;
    copy_.set_wall_ms(node_.clock()->Wall().count());
    if (node_.Read([](const State& state) { return state.revision(); }) == seen_) return;
    v1::MetadataState present = node_.Read([](const State& state) { return state.CopyForShards(); });
    seen_ = Revision(present.revision());
    next_renewal_ =
        now + kLeastBetweenCopies + std::chrono::milliseconds(present.ByteSizeLong() / kBytesOfACopyInAMillisecond);
    if (EpochOf(present.revision()) != EpochOf(copy_.state().revision()) ||
        !google::protobuf::util::MessageDifferencer::Equals(LastingPartOf(present), LastingPartOf(copy_.state())))
      *copy_.mutable_state() = std::move(present);
  }

  Node& node_;
  rpc::ChannelPool* const pool_;
  Executor* const executor_;
  Mutex mutex_;
  v1::MetadataCopy copy_ ABSL_GUARDED_BY(mutex_);
  Revision seen_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime next_renewal_ ABSL_GUARDED_BY(mutex_){0};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeCopyService(Node* node, rpc::ChannelPool* pool, Executor* executor) {
  return std::make_unique<CopyService>(node, pool, executor);
}

}  // namespace terrane::metadata
