// Turns a checkpoint into a sequence of chunks, over several streams if necessary.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "raft/replication/file_system.h"
#include "raft/replication/transport.h"
#include "terrane/v1/raft.pb.h"

namespace terrane::replication {

// Where a stream begins: after `offset` bytes of `file` in the checkpoint `id`. An empty id: with a new checkpoint.
struct CheckpointPlace {
  std::string id;
  std::string file;
  uint64_t offset = 0;
  bool stored = false;  // the receiver keeps the files before `file`, also through a restart
};

// Sets checkpoint->files from its directory.
absl::Status ListFiles(FileSystem* file_system, Checkpoint* checkpoint);

// Passes the chunks of a checkpoint to `write`, in order. If `from` names this checkpoint, begins there. `pace` is
// called before each piece of data with its size. It may block, and its error ends the call; may be null. Blocks on the
// disk. kCancelled: `write` has returned false. kInvalidArgument: there is no such place in the checkpoint. kDataLoss: a
// file is damaged.
//
// If `from` is stored, removes the files before it, and ends after some more files, so that the receiver asks again.
absl::Status SendCheckpoint(FileSystem* file_system, const Checkpoint& checkpoint, const CheckpointPlace& from,
                            const std::function<absl::Status(uint64_t)>& pace,
                            const std::function<bool(v1::CheckpointChunk)>& write);

}  // namespace terrane::replication
