// A replica's copy of the metadata that shards do not know themselves, such as users, names and settings. A rebuild of the
// metadata service starts from the newest one (docs/internals/disasters.md). It lies in the file `metadata-copy`.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "terrane/v1/disasters.pb.h"

namespace terrane::shard {

// Thread-safe. Only the addresses of the shards stay in memory.
class KeptMetadata {
 public:
  // A damaged file counts as none, so the replica fetches it again.
  explicit KeptMetadata(const std::filesystem::path& directory);

  // 0: there is no copy.
  uint64_t revision() const { return revision_; }
  // Without a state if there is none.
  v1::MetadataCopy Read() const;
  std::vector<std::string> EndpointsOf(const std::string& shard) const;

  // Takes an answer of the metadata service. One without a state confirms the present copy. Durable on return.
  absl::Status Take(const v1::MetadataCopy& answer);

 private:
  void Remember(const v1::MetadataState& state);

  const std::filesystem::path file_;
  std::atomic<uint64_t> revision_{0};
  std::atomic<int64_t> confirmed_ms_{0};
  mutable Mutex mutex_;
  google::protobuf::RepeatedPtrField<v1::Shard> shards_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::shard
