#include "backup/scratch_archive.h"

#include <cerrno>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_format.h"
#include "common/base/crc32c.h"
#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr uint32_t kScratchBase = 1;

}  // namespace

absl::StatusOr<std::unique_ptr<ScratchArchive>> ScratchArchive::Create(client::Client* client,
                                                                       const client::CallOptions& call) {
  std::error_code error;
  std::string folder = std::filesystem::temp_directory_path(error) / "terrane-XXXXXX";
  if (error) return FailedPrecondition("TMPDIR names no folder: ", error.message());
  if (mkdtemp(folder.data()) == nullptr) return absl::ErrnoToStatus(errno, "cannot create a folder in TMPDIR");
  TERRANE_ASSIGN_OR_RETURN(std::unique_ptr<BackupStore> store,
                           archive::OpenBackupStore(folder, {}, std::chrono::minutes(1), call.cancelled));
  TERRANE_ASSIGN_OR_RETURN(archive::Seal seal, archive::Seal::Create(NewUniqueId()));
  store->set_seal(std::move(seal));
  TERRANE_RETURN_IF_ERROR(store->BeginWriting());
  return std::unique_ptr<ScratchArchive>(new ScratchArchive(client, call, folder, std::move(store)));
}

ScratchArchive::ScratchArchive(client::Client* client, const client::CallOptions& call, std::filesystem::path folder,
                               std::unique_ptr<BackupStore> store)
    : folder_(std::move(folder)),
      store_(std::move(store)),
      jobs_(client, store_.get(), 0, {.through_command = true}, call) {}

ScratchArchive::~ScratchArchive() {
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

absl::Status ScratchArchive::Add(const Change& change, Changes* changes, size_t most_unwritten) {
  v1::ShardChangeFile one;
  *one.add_changes() = change;
  one.AppendToString(&changes->unwritten);  // protobuf reads a row of messages as one
  return changes->unwritten.size() < most_unwritten ? absl::OkStatus() : Flush(changes);
}

absl::Status ScratchArchive::Flush(Changes* changes) {
  if (changes->unwritten.empty()) return absl::OkStatus();
  v1::ShardFile& file = changes->files.emplace_back();
  file.set_name(absl::StrFormat("%s%016x-%d.zst", archive::kStemOfWrites, 0, ++files_));
  const std::string name = archive::FolderOfNumber(kScratchBase) + file.name();
  TERRANE_ASSIGN_OR_RETURN(const std::string stored, store_->seal().Close(name, changes->unwritten));
  file.set_bytes(std::ssize(std::exchange(changes->unwritten, {})));
  file.set_stored_bytes(std::ssize(stored));
  file.set_crc32c(Crc32c(stored));
  return store_->Write(name, stored);
}

absl::Status ScratchArchive::Read(Changes& changes,
                                  const std::function<absl::Status(const v1::ShardChangeFile&)>& take) {
  archive::StoredShardFiles source(store_.get(), kScratchBase);
  for (const v1::ShardFile& file : changes.files) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ShardChangeFile content, source.Changes(file));
    TERRANE_RETURN_IF_ERROR(take(content));
  }
  v1::ShardChangeFile rest;
  return rest.ParseFromString(changes.unwritten) ? take(rest) : Internal("changes in memory are damaged");
}

void ScratchArchive::Remove(Changes* changes) {
  for (const v1::ShardFile& file : std::exchange(*changes, {}).files)
    store_->Remove(archive::FolderOfNumber(kScratchBase) + file.name()).IgnoreError();
}

absl::StatusOr<ScratchArchive::Changes> ScratchArchive::Fetch(const std::string& shard,
                                                              const v1::SaveChangesRequest& request) {
  Changes changes;
  TERRANE_RETURN_IF_ERROR(jobs_.Run(shard, kScratchBase, request, [&changes](v1::JobNews& news) {
    changes.files.insert(changes.files.end(), news.change_files().begin(), news.change_files().end());
    return absl::OkStatus();
  }));
  return changes;
}

absl::Status ScratchArchive::Apply(Changes& changes, const std::vector<v1::Chunk>& chunks, bool overwrites,
                                   uint64_t writer) {
  TERRANE_RETURN_IF_ERROR(Flush(&changes));
  if (changes.files.empty()) return absl::OkStatus();
  v1::LoadChunksRequest request;
  request.mutable_change_files()->Add(changes.files.begin(), changes.files.end());
  request.set_until(UINT64_MAX);
  request.set_overwrites(overwrites);
  request.set_writer(writer);
  for (const v1::Chunk& chunk : chunks) {
    v1::LoadChunksRequest::Target& target = *request.add_targets();
    *target.mutable_chunk() = chunk;
    target.set_saved_collection_id(chunk.collection_id());
  }
  const std::string& shard = chunks.front().shard();
  return jobs_.Repeat([&](bool*) {
    size_t loaded = 0;
    TERRANE_RETURN_IF_ERROR(jobs_.Run(shard, kScratchBase, request, [&loaded](v1::JobNews& news) {
      loaded += news.loaded().size();
      return absl::OkStatus();
    }));
    return loaded == chunks.size() ? absl::OkStatus() : Unavailable("shard ", shard, " has left out chunks");
  });
}

}  // namespace terrane::tools
