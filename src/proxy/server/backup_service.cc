#include "proxy/server/backup_service.h"

#include "net/rpc/any_method.h"
#include "net/rpc/reconnect.h"
#include "net/rpc/stream.h"
#include "terrane/v1/backup.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::hours kTimeForBackup(24 * 7);

class BackupForwarder final : public Forwarder<v1::Backups> {
 public:
  BackupForwarder(const Forwarding& forwarding, const routing::RouteTable* routes)
      : Forwarder(forwarding), routes_(*routes) {}

  Reactor* GetCatalog(Context* context, const v1::GetCatalogRequest* in, v1::Catalog* out) override {
    return Pass(&Base::GetCatalog, context, in, out);
  }
  Reactor* RestoreCollection(Context* context, const v1::RestoreCollectionRequest* in,
                             v1::CreateCollectionResponse* out) override {
    return Pass(&Base::RestoreCollection, context, in, out);
  }
  Reactor* RestoreUsers(Context* context, const v1::RestoreUsersRequest* in, v1::RestoreUsersResponse* out) override {
    return Pass(&Base::RestoreUsers, context, in, out);
  }
  Reactor* NoteBackup(Context* context, const v1::NoteBackupRequest* in, v1::NoteBackupResponse* out) override {
    return Pass(&Base::NoteBackup, context, in, out);
  }
  grpc::ServerWriteReactor<v1::BackupPart>* ReadChunks(Context* context,
                                                       const v1::ReadChunksRequest* request) override {
    return rpc::RunStream<v1::BackupPart>(context, forwarding().slow, [this, request](const auto& stream) {
      stream->Finish(Annotate(Relay(*request, *stream), "shard " + request->shard()));
    });
  }

 private:
  // Asks the leader, and the other replicas if it no longer leads.
  absl::Status Relay(const v1::ReadChunksRequest& request, rpc::ServerStream<v1::BackupPart>& stream) const {
    const std::shared_ptr<const routing::ChunkMap> map = routes_.Get();
    const routing::ShardEndpoints* const shard = map->FindShard(request.shard());
    if (shard == nullptr) return Unavailable("this proxy does not know it");
    std::vector<std::string> endpoints = shard->replicas;
    std::stable_partition(endpoints.begin(), endpoints.end(),
                          [&](const std::string& endpoint) { return endpoint == shard->leader; });
    v1::ShardBackupRequest read;
    *read.mutable_chunks() = request.chunks();
    if (request.has_wanted()) *read.mutable_wanted() = request.wanted();
    absl::Status status;
    for (const std::string& endpoint : endpoints) {
      grpc::ClientContext context;
      context.set_deadline(rpc::SystemDeadline(stream.call().DeadlineOr(kTimeForBackup)));
      v1::BackupPart part;
      bool begun = false;
      status = rpc::FromGrpc(rpc::ReadMethod(rpc::Reconnected(forwarding().metadata->pool()->Get(endpoint)).get(),
                                             &context, read, &part, [&] {
                                               begun = true;
                                               return !stream.cancelled() && stream.Write(std::move(part));
                                             }));
      if (begun || !absl::IsUnavailable(status)) break;
    }
    return status;
  }

  const routing::RouteTable& routes_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeBackupService(const Forwarding& forwarding, const routing::RouteTable* routes) {
  return std::make_unique<BackupForwarder>(forwarding, routes);
}

}  // namespace terrane::proxy
