// A segment: a part of a chunk, as files that a store adds in one step.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "storage/digest.h"

namespace terrane::v1 {
class SegmentFile;
}

namespace terrane::storage {

struct SegmentFile {
  std::string name;    // in the store's directory segments/; unique, and the same on every replica
  std::string family;  // "documents", "retries" or "indexes"
  int64_t bytes = 0;
  uint64_t checksum = 0;  // XXH3-64 of the whole file
};

void ToProto(const SegmentFile& file, v1::SegmentFile* out);
SegmentFile FromProto(const v1::SegmentFile& file);

struct BuiltSegment {
  std::vector<SegmentFile> files;  // none if the segment is empty
  ChunkDigest digest;              // of the segment's documents and retry records
  int64_t bytes = 0;               // total size of the files
};

// Receives a segment file from another replica. Use it from one thread at a time. Blocks on the disk. Without a
// successful Finish, removes the file when it is destroyed. Created by Store::ReceiveSegmentFile.
class SegmentReceiver {
 public:
  virtual ~SegmentReceiver() = default;

  // Adds the next bytes. kDataLoss: the file would become too long.
  virtual absl::Status Append(std::string_view data) = 0;
  // Number of bytes received so far.
  virtual int64_t received() const = 0;
  // Call it when everything has arrived. On return the file and its name are synced. kDataLoss: size or checksum is
  // wrong; the file then does not get its name.
  virtual absl::Status Finish() = 0;
};

// Builds the files of a segment. Use it from one thread at a time. Blocks on the disk. Without Finish, removes its
// files when it is destroyed. Created by Store::NewSegment.
class SegmentWriter {
 public:
  virtual ~SegmentWriter() = default;

  // Add documents ordered by shard key and id, and retry records ordered by shard key, id, session and statement, each
  // once. kInvalidArgument: the order is wrong, and the segment can no longer be used. Calls for documents and retry
  // records may alternate in any way. Index entries come in their order too. The second index of the retry
  // records is sorted here: in memory up to a limit, beyond it in several files.
  virtual absl::Status AddDocument(std::string_view shard_key, std::string_view id, std::string_view document) = 0;
  virtual absl::Status AddRetry(std::string_view shard_key, std::string_view id, std::string_view session,
                                int64_t statement, std::string_view record) = 0;
  virtual absl::Status AddIndexEntry(uint32_t index, std::string_view values, std::string_view shard_key,
                                     std::string_view id) = 0;

  // Size of the documents and records added so far.
  virtual int64_t AddedBytes() const = 0;

  // Closes the files. On return the files and their names are synced, so a log entry may name them (trap T60: otherwise
  // an entry could be committed whose files are lost).
  virtual absl::StatusOr<BuiltSegment> Finish() = 0;
};

}  // namespace terrane::storage
