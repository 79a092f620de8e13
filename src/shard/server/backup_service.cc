#include "shard/server/backup_service.h"

#include <algorithm>
#include <functional>

#include "cluster/routing/unique_values.h"
#include "migration/ownership/convert.h"
#include "net/rpc/stream.h"
#include "shard/backup/chunk_snapshot.h"
#include "shard/server/admin_service.h"
#include "terrane/v1/backup.stubs.h"

namespace terrane::shard {
namespace {

using BackupStream = rpc::ServerStream<terrane::v1::BackupPart>;

constexpr size_t kBackupPartBytes = size_t{1} << 20;
constexpr std::chrono::seconds kTimeToApplyAnswered(5);

absl::Status SendChunk(const storage::ReadView& view, const terrane::v1::Chunk& chunk, int index,
                       const storage::Digest& running, const std::function<bool(std::string_view)>& is_wanted,
                       BackupStream& stream) {
  storage::ChunkDigest read;
  terrane::v1::BackupPart part;
  part.set_chunk(index);
  const auto cursor = view.Documents(CopyId(chunk.copy_id()), FromProto(chunk.range()), /*for_scan=*/true);
  for (; cursor->Valid(); cursor->Next()) {
    read.AddDocument(cursor->shard_key(), cursor->id(), cursor->document());
    if (stream.cancelled()) return absl::CancelledError("the reader has gone");
    if (is_wanted(cursor->document())) part.mutable_documents()->append(cursor->document());
    if (part.documents().size() < kBackupPartBytes) continue;
    if (!stream.Write(std::exchange(part, {}))) return absl::CancelledError("the reader has gone");
    part.set_chunk(index);
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  TERRANE_RETURN_IF_ERROR(CheckReadDocuments(read.documents, running));
  storage::ToProto(running, part.mutable_digest());
  return stream.Write(std::move(part)) ? absl::OkStatus() : absl::CancelledError("the reader has gone");
}

absl::Status SendChunks(const Core& core, const terrane::v1::ShardBackupRequest& request, BackupStream& stream) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(AwaitAnswered(core, kTimeToApplyAnswered));
  TERRANE_ASSIGN_OR_RETURN(const ChunkSnapshot snapshot, TakeChunkSnapshot(*core.store, request.chunks()));
  TERRANE_ASSIGN_OR_RETURN(const auto values, routing::UniqueValues::Of(request.wanted().indexes()));
  const auto is_wanted = [&](std::string_view document) {
    return !request.has_wanted() || std::ranges::any_of(values.In(document), [&request](const auto& value) {
      return std::ranges::binary_search(request.wanted().hashes(), value.Hash());
    });
  };
  for (int i = 0; i < request.chunks_size(); ++i)
    TERRANE_RETURN_IF_ERROR(
        SendChunk(*snapshot.view, request.chunks(i), i, snapshot.digests[static_cast<size_t>(i)], is_wanted, stream));
  return absl::OkStatus();
}

class BackupService final : public terrane::v1::ShardBackup::CallbackService {
 public:
  BackupService(const Core* core, Executor* slow) : core_(*core), slow_(slow) {}

  grpc::ServerWriteReactor<terrane::v1::BackupPart>* Read(grpc::CallbackServerContext* context,
                                                          const terrane::v1::ShardBackupRequest* request) override {
    return rpc::RunStream<terrane::v1::BackupPart>(
        context, slow_, [this, request](const auto& stream) { stream->Finish(SendChunks(core_, *request, *stream)); });
  }

 private:
  const Core& core_;
  Executor* const slow_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeBackupService(const Core* core, Executor* slow) {
  return std::make_unique<BackupService>(core, slow);
}

}  // namespace terrane::shard
