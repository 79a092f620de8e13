#include "shard/server/kept_metadata.h"

#include <algorithm>

#include "common/base/status.h"
#include "common/runtime/process.h"
#include "storage/digest.h"

namespace terrane::shard {
namespace {

// It stands before the message in the file.
std::string ChecksumOfCopy(std::string_view message) {
  storage::ChunkDigest digest;
  digest.AddDocument("", "", message);
  return digest.documents.ToString() + "\n";
}

}  // namespace

KeptMetadata::KeptMetadata(const std::filesystem::path& directory) : file_(directory / "metadata-copy") {
  Remember(Read().state());
}

v1::MetadataCopy KeptMetadata::Read() const {
  const std::string content = ReadWholeFile(file_).value_or("");
  const std::string_view message = std::string_view(content).substr(content.find('\n') + 1);
  v1::MetadataCopy copy;
  if (!content.starts_with(ChecksumOfCopy(message)) ||
      !copy.ParseFromArray(message.data(), static_cast<int>(message.size())))
    return {};
  copy.set_wall_ms(std::max(copy.wall_ms(), confirmed_ms_.load()));
  return copy;
}

std::vector<std::string> KeptMetadata::EndpointsOf(const std::string& shard) const {
  std::vector<std::string> endpoints;
  const MutexLock lock(mutex_);
  for (const v1::Shard& known : shards_) {
    if (known.name() != shard) continue;
    for (const v1::ShardReplica& replica : known.replicas()) endpoints.push_back(replica.endpoint());
  }
  return endpoints;
}

absl::Status KeptMetadata::Take(const v1::MetadataCopy& answer) {
  if (answer.has_state()) {
    const std::string message = answer.SerializeAsString();
    TERRANE_RETURN_IF_ERROR(WriteFileDurably(file_, ChecksumOfCopy(message) + message));
    Remember(answer.state());
  }
  confirmed_ms_ = answer.wall_ms();
  return absl::OkStatus();
}

void KeptMetadata::Remember(const v1::MetadataState& state) {
  revision_ = state.revision();
  const MutexLock lock(mutex_);
  shards_ = state.shards();
}

}  // namespace terrane::shard
