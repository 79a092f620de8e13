#include "tools/backup_writer.h"

#include <map>
#include <mutex>
#include <optional>
#include <thread>

#include "common/clock.h"
#include "common/crc32c.h"
#include "common/directories.h"
#include "common/units.h"
#include "terrane/v1/access.pb.h"
#include "tools/private_file.h"

namespace terrane::tools {
namespace {

constexpr size_t kShardsAtOnce = 6;  // a proxy has 8 workers for such streams and for checks
constexpr int kBackupAttempts = 10;
constexpr std::chrono::milliseconds kBetweenBackupAttempts(300);
constexpr std::chrono::hours kTimeForAShard(24 * 7);

// One attempt.
class BackupWriter {
 public:
  BackupWriter(client::Client* client, std::filesystem::path folder, client::CallOptions call, const Tell* tell)
      : client_(*client), folder_(std::move(folder)), call_(std::move(call)), tell_(*tell) {}

  absl::StatusOr<v1::BackupManifest> Run() {
    manifest_.set_format(kBackupFormat);
    manifest_.set_created_ms(Clock::System()->Wall().count());
    TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), manifest_.mutable_catalog(), call_));
    for (int i = 0; i < manifest_.catalog().chunks_size(); ++i) manifest_.add_digests();
    TERRANE_RETURN_IF_ERROR(
        RunJobs(static_cast<size_t>(manifest_.catalog().shards_size()), kShardsAtOnce, [this](size_t shard) {
          const absl::Status status = CopyShard(static_cast<int>(shard));
          std::lock_guard lock(mutex_);
          failure_.Update(status);
          return failure_;
        }));
    TERRANE_RETURN_IF_ERROR(SyncDirectory(folder_));
    TERRANE_RETURN_IF_ERROR(WriteManifest(folder_, manifest_));
    return manifest_;
  }

  void RemoveFiles() const {
    std::error_code ignored;
    for (const std::filesystem::path& path : created_) std::filesystem::remove(path, ignored);
  }

 private:
  // The file that the parts of a shard go to now.
  struct OpenFile {
    PrivateFile out;
    v1::BackupManifest::File about;
  };

  absl::Status CopyShard(int shard) {
    const v1::Catalog& catalog = manifest_.catalog();
    v1::ReadChunksRequest request;
    request.set_shard(catalog.shards(shard));
    std::vector<int> places;  // of the request's chunks in the catalog
    for (int i = 0; i < catalog.chunks_size(); ++i) {
      if (catalog.chunks(i).shard() != request.shard()) continue;
      *request.add_chunks() = catalog.chunks(i);
      places.push_back(i);
    }
    if (places.empty()) return absl::OkStatus();
    v1::BackupPart part;
    std::optional<OpenFile> file;
    int ended = 0;
    const auto take = [&]() -> absl::Status {
      if (part.chunk() != ended || ended >= request.chunks_size())
        return Internal("the shard has sent another chunk than the next one");
      const uint32_t collection = request.chunks(ended).collection_id();
      if (!file || file->about.collection_id() != collection) TERRANE_RETURN_IF_ERROR(Begin(collection, shard, &file));
      TERRANE_RETURN_IF_ERROR(file->out.Append(part.documents()));
      file->about.set_bytes(file->about.bytes() + static_cast<int64_t>(part.documents().size()));
      file->about.set_crc32c(Crc32c(part.documents(), file->about.crc32c()));
      std::lock_guard lock(mutex_);
      if (part.has_digest()) *manifest_.mutable_digests(places[static_cast<size_t>(ended++)]) = part.digest();
      bytes_ += static_cast<int64_t>(part.documents().size());
      return failure_.ok() ? tell_(StrCat("copying: ", FormatBytes(bytes_))) : failure_;
    };
    TERRANE_RETURN_IF_ERROR(
        client_.ReadStream(request, &part, take, {.deadline = kTimeForAShard, .cancelled = call_.cancelled}));
    if (ended != request.chunks_size())
      return Unavailable("shard ", request.shard(), " has sent only a part of its chunks");
    return End(&file);
  }

  absl::Status Begin(uint32_t collection, int shard, std::optional<OpenFile>* file) {
    TERRANE_RETURN_IF_ERROR(End(file));
    v1::BackupManifest::File about;
    // Names of collections and shards need not be names of files.
    about.set_name(StrCat("collection-", collection, "-shard-", shard + 1, ".bson"));
    about.set_collection_id(collection);
    TERRANE_ASSIGN_OR_RETURN(PrivateFile out, PrivateFile::Create(folder_ / about.name()));
    std::lock_guard lock(mutex_);
    created_.push_back(folder_ / about.name());
    file->emplace(OpenFile{std::move(out), std::move(about)});
    return absl::OkStatus();
  }

  absl::Status End(std::optional<OpenFile>* file) {
    if (!*file) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR((*file)->out.Sync());
    std::lock_guard lock(mutex_);
    *manifest_.add_files() = (*file)->about;
    file->reset();
    return absl::OkStatus();
  }

  client::Client& client_;
  const std::filesystem::path folder_;
  const client::CallOptions call_;
  const Tell& tell_;
  std::mutex mutex_;  // guards the rest, apart from the catalog, which does not change once the threads run
  v1::BackupManifest manifest_;
  std::vector<std::filesystem::path> created_;
  int64_t bytes_ = 0;
  absl::Status failure_;  // of the first shard that has failed; it ends the others
};

}  // namespace

absl::StatusOr<v1::BackupManifest> WriteBackup(client::Client& client, const std::filesystem::path& folder,
                                               const client::CallOptions& call, const Tell& tell) {
  std::error_code error;
  const bool exists = std::filesystem::exists(folder, error);
  if (exists && (!std::filesystem::is_directory(folder, error) || !std::filesystem::is_empty(folder, error)))
    return FailedPrecondition(folder.native(), " is not an empty directory; each backup needs one of its own");
  // Finds a wrong address or login before anything is written, and without further attempts.
  v1::ListUsersResponse users;
  TERRANE_RETURN_IF_ERROR(client.Administer(v1::ListUsersRequest(), &users, call));
  TERRANE_RETURN_IF_ERROR(MakeDirectories(folder));
  for (int attempt = 1;; ++attempt) {
    BackupWriter writer(&client, folder, call, &tell);
    absl::StatusOr<v1::BackupManifest> manifest = writer.Run();
    if (manifest.ok()) return manifest;
    writer.RemoveFiles();
    if (attempt == kBackupAttempts || !(absl::IsAborted(manifest.status()) || absl::IsUnavailable(manifest.status()))) {
      if (!exists) std::filesystem::remove(folder, error);
      return manifest;
    }
    std::this_thread::sleep_for(kBetweenBackupAttempts);
  }
}

}  // namespace terrane::tools
