#include "backup/backup_writer.h"

#include <map>
#include <thread>
#include <utility>

#include "backup/backup_archive.h"
#include "backup/backup_pieces.h"
#include "common/base/clock.h"
#include "common/base/crc32c.h"
#include "common/base/mutex.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

constexpr size_t kShardsAtOnce = 6;  // a proxy has 8 workers for such streams and for checks
constexpr int kBackupAttempts = 10;  // in a row that finish no piece
constexpr std::chrono::milliseconds kBetweenBackupAttempts(300);
constexpr std::chrono::hours kTimeForAShard(24 * 7);
constexpr size_t kDocumentFileBytes = size_t{16} << 20;  // a file is in memory until it is this full
constexpr int64_t kLeastPieceBytes = int64_t{4} << 20;   // smaller chunks share a piece

bool AllowsAnotherAttempt(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status);
}

class BackupWriter {
 public:
  // Without `keep`, it writes a single copy.
  BackupWriter(client::Client* client, BackupStore* store, std::string folder, BaseProgress progress, KeepPiece keep,
               client::CallOptions call, const Tell* tell)
      : client_(*client),
        store_(*store),
        folder_(std::move(folder)),
        keep_(std::move(keep)),
        call_(std::move(call)),
        tell_(*tell),
        progress_(std::move(progress)) {}

  absl::StatusOr<v1::BackupManifest> Run() {
    for (int attempt = 1;; ++attempt) {
      absl::StatusOr<v1::BackupManifest> manifest = Attempt();
      if (manifest.ok()) return manifest;
      if (!keep_) BeginAgain();
      if (const MutexLock lock(mutex_); std::exchange(advanced_, false)) attempt = 0;
      if (attempt == kBackupAttempts || !AllowsAnotherAttempt(manifest.status())) return manifest;
      std::this_thread::sleep_for(kBetweenBackupAttempts);
    }
  }

 private:
  // What one shard is sending.
  struct OpenPiece {
    int shard = 0;  // its place in the catalog
    v1::BackupManifest piece;
    std::string documents;  // that are in no file yet
    int64_t bytes = 0;
  };

  // Returns the request for each shard.
  std::map<std::string, v1::ReadChunksRequest> BeginAttempt(const v1::Catalog& catalog) {
    const MutexLock lock(mutex_);
    std::map<std::string, v1::ReadChunksRequest> requests;
    for (const std::string& shard : catalog.shards()) requests[shard].set_shard(shard);
    for (v1::Chunk& chunk : ChunksToRead(catalog, &progress_.pieces)) {
      v1::ReadChunksRequest& request = requests[chunk.shard()];
      *request.add_chunks() = std::move(chunk);
    }
    bytes_ = 0;
    for (const v1::BackupManifest& piece : progress_.pieces) bytes_ += TotalOf(piece).bytes();
    failure_ = absl::OkStatus();
    return requests;
  }

  absl::StatusOr<v1::BackupManifest> Attempt() {
    const int64_t began_ms = Clock::System()->Wall().count();
    v1::Catalog catalog;
    TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
    const std::map<std::string, v1::ReadChunksRequest> requests = BeginAttempt(catalog);
    const absl::Status status = RunJobs(static_cast<size_t>(catalog.shards_size()), kShardsAtOnce, [&](size_t job) {
      const int shard = static_cast<int>(job);
      absl::Status copied = CopyShard(shard, requests.at(catalog.shards(shard)));
      MutexLock lock(mutex_);
      // What the other shards send for a base stays useful.
      if (!keep_ || !AllowsAnotherAttempt(copied)) failure_.Update(copied);
      return copied;
    });
    const MutexLock lock(mutex_);
    TERRANE_RETURN_IF_ERROR(failure_.ok() ? status : failure_);
    v1::BackupManifest manifest = JoinPieces(std::move(catalog), progress_.pieces);
    manifest.set_format(keep_ ? kArchiveFormat : kSingleCopyFormat);
    manifest.set_created_ms(began_ms);
    TERRANE_RETURN_IF_ERROR(WriteManifest(store_, folder_, manifest));
    return manifest;
  }

  void BeginAgain() {
    const MutexLock lock(mutex_);
    for (const std::string& name : std::exchange(written_, {})) store_.Remove(name).IgnoreError();
    progress_ = {};
  }

  absl::Status CopyShard(int shard, const v1::ReadChunksRequest& request) {
    if (request.chunks().empty()) return absl::OkStatus();
    v1::BackupPart part;
    OpenPiece open{.shard = shard};
    int ended = 0;
    const auto take = [&]() -> absl::Status {
      if (part.chunk() != ended || ended >= request.chunks_size())
        return Internal("the shard has sent another chunk than the next one");
      const uint32_t collection = request.chunks(ended).collection_id();
      open.documents.append(part.documents());
      open.bytes += static_cast<int64_t>(part.documents().size());
      if (open.documents.size() >= kDocumentFileBytes) TERRANE_RETURN_IF_ERROR(WriteFile(collection, &open));
      if (part.has_digest()) {
        *open.piece.mutable_catalog()->add_chunks() = request.chunks(ended++);
        *open.piece.add_digests() = part.digest();
        const bool last = ended == request.chunks_size() || request.chunks(ended).collection_id() != collection;
        if (last || (keep_ && open.bytes >= kLeastPieceBytes)) TERRANE_RETURN_IF_ERROR(EndPiece(collection, &open));
      }
      MutexLock lock(mutex_);
      bytes_ += static_cast<int64_t>(part.documents().size());
      return failure_.ok() ? tell_(StrCat("copying: ", FormatBytes(bytes_))) : failure_;
    };
    TERRANE_RETURN_IF_ERROR(
        client_.ReadStream(request, &part, take, {.deadline = kTimeForAShard, .cancelled = call_.cancelled}));
    if (ended != request.chunks_size())
      return Unavailable("shard ", request.shard(), " has sent only a part of its chunks");
    return absl::OkStatus();
  }

  std::string NameOfNextFile(uint32_t collection, const OpenPiece& open) {
    MutexLock lock(mutex_);
    if (keep_) return ArchiveFileName({}, ArchiveFile::kDocuments, ++progress_.files);
    // Names of collections and shards need not be names of files.
    const int before = open.piece.files_size();
    return written_.emplace_back(StrCat("collection-", collection, "-shard-", open.shard + 1,
                                        before == 0 ? "" : StrCat("-", before + 1), ".bson"));
  }

  absl::Status WriteFile(uint32_t collection, OpenPiece* open) {
    v1::BackupManifest::File file;
    file.set_name(NameOfNextFile(collection, *open));
    file.set_collection_id(collection);
    file.set_bytes(static_cast<int64_t>(open->documents.size()));
    file.set_crc32c(Crc32c(open->documents));
    TERRANE_RETURN_IF_ERROR(store_.Write(folder_ + file.name(), open->documents));
    *open->piece.add_files() = std::move(file);
    open->documents.clear();
    return absl::OkStatus();
  }

  absl::Status EndPiece(uint32_t collection, OpenPiece* open) {
    if (!open->documents.empty()) TERRANE_RETURN_IF_ERROR(WriteFile(collection, open));
    MutexLock lock(mutex_);
    if (keep_) {
      TERRANE_RETURN_IF_ERROR(keep_(open->piece, progress_.files));
      advanced_ = true;
    }
    progress_.pieces.push_back(std::exchange(open->piece, {}));
    open->bytes = 0;
    return absl::OkStatus();
  }

  client::Client& client_;
  BackupStore& store_;
  const std::string folder_;
  const KeepPiece keep_;
  const client::CallOptions call_;
  const Tell& tell_;
  Mutex mutex_;
  BaseProgress progress_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> written_ ABSL_GUARDED_BY(mutex_);  // the files of a single copy
  bool advanced_ ABSL_GUARDED_BY(mutex_) = false;             // this attempt has kept a piece
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);  // ends the reads of all shards
};

}  // namespace

absl::StatusOr<v1::BackupManifest> WriteSingleCopy(client::Client& client, BackupStore& store,
                                                   const client::CallOptions& call, const Tell& tell) {
  return BackupWriter(&client, &store, "", {}, nullptr, call, &tell).Run();
}

absl::StatusOr<v1::BackupManifest> WriteBase(client::Client& client, BackupStore& store, const std::string& folder,
                                             BaseProgress progress, const KeepPiece& keep,
                                             const client::CallOptions& call, const Tell& tell) {
  return BackupWriter(&client, &store, folder, std::move(progress), keep, call, &tell).Run();
}

}  // namespace terrane::tools
