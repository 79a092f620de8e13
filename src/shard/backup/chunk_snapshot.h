// The chunks that a backup reads, as of one position of the log.
#pragma once

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/store.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::shard {

struct ChunkSnapshot {
  std::shared_ptr<const storage::ReadView> view;
  std::vector<storage::Digest> digests;  // of the documents of each chunk, as the writes have left them
};

// kAborted: this shard no longer serves one of the chunks.
absl::StatusOr<ChunkSnapshot> TakeChunkSnapshot(storage::Store& store,
                                                const google::protobuf::RepeatedPtrField<terrane::v1::Chunk>& chunks);

// kDataLoss: the disk has given other documents than were written.
absl::Status CheckReadDocuments(const storage::Digest& read, const storage::Digest& running);

}  // namespace terrane::shard
