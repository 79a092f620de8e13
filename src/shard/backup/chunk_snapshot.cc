#include "shard/backup/chunk_snapshot.h"

#include <set>

#include "common/base/status.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"

namespace terrane::shard {
namespace {

// The running digest of a chunk, which may have been split since the caller looked.
absl::StatusOr<storage::Digest> DigestIfOwned(const Ownership& ownership, const terrane::v1::Chunk& wanted) {
  const KeyRange range = FromProto(wanted.range());
  storage::Digest digest;
  for (std::optional<std::string> reached = range.min; reached;) {
    const OwnedChunk* const chunk = ownership.At(CopyId(wanted.copy_id()), *reached);
    if (chunk == nullptr || !range.Contains(chunk->range) ||
        (chunk->state != ChunkState::kOwned && chunk->state != ChunkState::kWriteFenced))
      break;
    digest += chunk->digest.documents;
    reached = chunk->range.max;
    if (reached == range.max) return digest;
  }
  return Aborted("a chunk of collection ", wanted.collection_id(), " has just moved, or the collection was dropped");
}

}  // namespace

absl::StatusOr<ChunkSnapshot> TakeChunkSnapshot(storage::Store& store,
                                                const google::protobuf::RepeatedPtrField<terrane::v1::Chunk>& chunks) {
  std::set<CopyId> copies;
  for (const terrane::v1::Chunk& chunk : chunks) copies.emplace(chunk.copy_id());
  absl::StatusOr<storage::CopyReferences> references =
      store.Reference(std::vector<CopyId>(copies.begin(), copies.end()));
  if (!references.ok()) return Aborted("a chunk has just moved: ", MessageOf(references.status()));
  ChunkSnapshot snapshot{.view = store.View(*std::move(references)), .digests = {}};
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(*snapshot.view));
  for (const terrane::v1::Chunk& chunk : chunks) {
    TERRANE_ASSIGN_OR_RETURN(snapshot.digests.emplace_back(), DigestIfOwned(ownership, chunk));
  }
  return snapshot;
}

absl::Status CheckReadDocuments(const storage::Digest& read, const storage::Digest& running) {
  if (read == running) return absl::OkStatus();
  return DataLoss("the documents of a chunk on disk (", read.ToString(), ") differ from its digest (",
                  running.ToString(), "); see terrane check");
}

}  // namespace terrane::shard
