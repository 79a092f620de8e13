#include "shard/server/backup_service.h"

#include <set>
#include <vector>

#include "ownership/convert.h"
#include "ownership/state_records.h"
#include "rpc/stream.h"
#include "shard/server/admin_service.h"
#include "terrane/v1/backup.grpc.pb.h"

namespace terrane::shard {
namespace {

using BackupStream = rpc::ServerStream<terrane::v1::BackupPart>;

constexpr size_t kBackupPartBytes = size_t{1} << 20;
constexpr std::chrono::seconds kTimeToApplyAnswered(5);

// The running digest of a chunk, which may have been split since the caller looked. kAborted: this shard does not serve it.
absl::StatusOr<storage::Digest> DigestIfOwned(const Ownership& ownership, const terrane::v1::Chunk& wanted) {
  const KeyRange range = FromProto(wanted.range());
  storage::Digest digest;
  std::optional<std::string> reached = range.min;
  for (const OwnedChunk* chunk : ownership.OfCopy(CopyId(wanted.copy_id()))) {
    const bool serves = chunk->state == ChunkState::kOwned || chunk->state == ChunkState::kWriteFenced;
    if (!serves || !range.Contains(chunk->range) || chunk->range.min != reached) continue;
    digest += chunk->digest.documents;
    reached = chunk->range.max;
    if (reached == range.max) return digest;
  }
  return Aborted("a chunk of collection ", wanted.collection_id(), " has just moved, or the collection was dropped");
}

absl::Status SendChunk(const storage::ReadView& view, const terrane::v1::Chunk& chunk, int index,
                       const storage::Digest& running, BackupStream& stream) {
  storage::ChunkDigest read;
  terrane::v1::BackupPart part;
  part.set_chunk(index);
  const auto cursor = view.Documents(CopyId(chunk.copy_id()), FromProto(chunk.range()), /*for_scan=*/true);
  for (; cursor->Valid(); cursor->Next()) {
    read.AddDocument(cursor->shard_key(), cursor->id(), cursor->document());
    part.mutable_documents()->append(cursor->document());
    if (part.documents().size() < kBackupPartBytes) continue;
    if (!stream.Write(std::exchange(part, {}))) return absl::CancelledError("the reader has gone");
    part.set_chunk(index);
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  if (read.documents != running) {
    return DataLoss("the documents of a chunk on disk (", read.documents.ToString(), ") differ from its digest (",
                    running.ToString(), "); see terrane check");
  }
  storage::ToProto(running, part.mutable_digest());
  return stream.Write(std::move(part)) ? absl::OkStatus() : absl::CancelledError("the reader has gone");
}

absl::Status SendChunks(const Core& core, const terrane::v1::ShardBackupRequest& request, BackupStream& stream) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(AwaitAnswered(core, kTimeToApplyAnswered));
  std::set<CopyId> copies;
  for (const terrane::v1::Chunk& chunk : request.chunks()) copies.emplace(chunk.copy_id());
  absl::StatusOr<storage::CopyReferences> references =
      core.store->Reference(std::vector<CopyId>(copies.begin(), copies.end()));
  if (!references.ok()) return Aborted("a chunk has just moved: ", MessageOf(references.status()));
  const std::shared_ptr<const storage::ReadView> view = core.store->View(*std::move(references));
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*view));
  std::vector<storage::Digest> digests;
  for (const terrane::v1::Chunk& chunk : request.chunks()) {
    TERRANE_ASSIGN_OR_RETURN(digests.emplace_back(), DigestIfOwned(ownership, chunk));
  }
  for (int i = 0; i < request.chunks_size(); ++i)
    TERRANE_RETURN_IF_ERROR(SendChunk(*view, request.chunks(i), i, digests[static_cast<size_t>(i)], stream));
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
