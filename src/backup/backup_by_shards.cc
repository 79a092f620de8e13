#include "backup/backup_by_shards.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "backup/backup_archive.h"
#include "backup/backup_pieces.h"
#include "backup/base_recorder.h"
#include "common/base/mutex.h"
#include "common/base/units.h"

namespace terrane::tools {
namespace {

// A job holds one snapshot, and with it the space of what is overwritten meanwhile.
constexpr int kChunksInAJob = 512;
constexpr std::chrono::seconds kBetweenKeptPieces(1);

absl::StatusOr<std::vector<v1::ShardFile>> SaveChangesOfShards(ShardJobs& jobs, uint32_t base,
                                                               const v1::ChangeSourcesResponse& history,
                                                               v1::SaveChangesRequest request) {
  std::set<uint32_t> collections;
  for (const auto& name : history.names()) collections.insert(name.collection_id());
  request.mutable_collections()->Add(collections.begin(), collections.end());
  std::vector<std::vector<v1::ShardFile>> of_shards(history.shards().size());
  TERRANE_RETURN_IF_ERROR(RunJobs(of_shards.size(), of_shards.size(), [&](size_t shard) {
    return jobs.Repeat([&](bool*) {
      of_shards[shard].clear();
      return jobs.Run(history.shards(static_cast<int>(shard)), base, request, [&](v1::JobNews& news) {
        of_shards[shard].insert(of_shards[shard].end(), news.change_files().begin(), news.change_files().end());
        return absl::OkStatus();
      });
    });
  }));
  std::vector<v1::ShardFile> files;
  for (std::vector<v1::ShardFile>& some : of_shards) std::ranges::move(some, std::back_inserter(files));
  return files;
}

class ChunkCopier {
 public:
  ChunkCopier(client::Client* client, ShardJobs* jobs, uint32_t base, std::vector<v1::BackupManifest> pieces,
              const KeepPieces* keep, const client::CallOptions* call, const Tell* tell)
      : client_(*client),
        jobs_(*jobs),
        base_(base),
        keep_(*keep),
        call_(*call),
        tell_(*tell),
        pieces_(std::move(pieces)) {}

  absl::StatusOr<v1::BackupManifest> Run() {
    const int64_t began_ms = Clock::System()->Wall().count();
    v1::Catalog catalog;
    // Chunks that move during one round are read in the next one.
    for (bool is_complete = false; !is_complete;) {
      TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
      TERRANE_ASSIGN_OR_RETURN(is_complete, Round(catalog));
    }
    const MutexLock lock(mutex_);
    v1::BackupManifest manifest = JoinPieces(std::move(catalog), pieces_);
    manifest.set_format(kShardFilesFormat);
    manifest.set_created_ms(began_ms);
    return manifest;
  }

 private:
  using ChunkName = std::tuple<uint32_t, uint32_t, std::string, std::string, std::string>;
  using Chunks = std::map<ChunkName, v1::Chunk>;

  static ChunkName NameOf(const v1::Chunk& chunk) {
    return {chunk.collection_id(), chunk.copy_id(), chunk.range().min(), chunk.range().max(), chunk.shard()};
  }

  // Returns the chunks that each shard has yet to store.
  std::vector<Chunks> BeginRound(const v1::Catalog& catalog) {
    const MutexLock lock(mutex_);
    std::map<std::string, Chunks> of_shards;
    for (const v1::Chunk& chunk : ChunksToRead(catalog, &pieces_)) of_shards[chunk.shard()][NameOf(chunk)] = chunk;
    bytes_ = 0;
    for (const v1::BackupManifest& piece : pieces_) {
      for (const v1::ShardFile& file : piece.shard_files()) bytes_ += file.bytes();
    }
    has_left_out_ = false;
    std::vector<Chunks> work;
    work.reserve(of_shards.size());
    for (auto& [shard, chunks] : of_shards) work.push_back(std::move(chunks));
    return work;
  }

  absl::StatusOr<bool> Round(const v1::Catalog& catalog) {
    const std::set<std::string_view> shards(catalog.shards().begin(), catalog.shards().end());
    for (const v1::Chunk& chunk : catalog.chunks()) {
      if (!shards.contains(chunk.shard()))
        return Unavailable("the loss of shard ", chunk.shard(),
                           " has closed chunks, which a base would lack (terrane status)");
    }
    std::vector<Chunks> work = BeginRound(catalog);
    RunJobs(work.size(), work.size(), [&](size_t shard) {
      const absl::Status copied = jobs_.Repeat([&](bool* advanced) { return CopyShard(&work[shard], advanced); });
      const MutexLock lock(mutex_);
      failure_.Update(copied);
      return absl::OkStatus();
    }).IgnoreError();
    const MutexLock lock(mutex_);
    failure_.Update(KeepNewPieces());
    TERRANE_RETURN_IF_ERROR(failure_);
    return !has_left_out_;
  }

  absl::Status CopyShard(Chunks* left, bool* advanced) {
    while (!left->empty()) {
      TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesResponse now, OpenChanges(client_, call_));
      v1::SaveChunksRequest request;
      request.set_time(now.complete_time());
      for (auto next = left->begin(); next != left->end() && request.chunks_size() < kChunksInAJob; ++next)
        *request.add_chunks() = next->second;
      const size_t goal = left->size() - request.chunks().size();
      const std::string shard = request.chunks(0).shard();
      const absl::Status status =
          jobs_.Run(shard, base_, std::move(request), [&](v1::JobNews& news) { return Take(news, left, advanced); });
      if (IsPassingBackupError(status)) TERRANE_RETURN_IF_ERROR(LeaveOutChangedChunks(left));
      TERRANE_RETURN_IF_ERROR(status);
      if (left->size() > goal) return Unavailable("shard ", shard, " has stored only a part of its chunks");
    }
    return absl::OkStatus();
  }

  absl::Status LeaveOutChangedChunks(Chunks* left) {
    v1::Catalog catalog;
    TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
    Chunks unchanged;
    for (const v1::Chunk& chunk : catalog.chunks()) unchanged.insert(left->extract(NameOf(chunk)));
    left->swap(unchanged);
    const MutexLock lock(mutex_);
    has_left_out_ = has_left_out_ || !unchanged.empty();
    return absl::OkStatus();
  }

  absl::Status Take(v1::JobNews& news, Chunks* left, bool* advanced) {
    const MutexLock lock(mutex_);
    if (!failure_.ok()) return FailedPrecondition("another shard has failed");
    if (news.has_piece()) {
      const v1::BackupManifest& piece = news.piece();
      if (piece.catalog().chunks_size() != 1 || piece.digests_size() != 1 || piece.times_size() != 1 ||
          left->erase(NameOf(piece.catalog().chunks(0))) == 0)
        return Internal("a shard has stored a chunk that it was not asked for");
      *advanced = true;
      *unkept_.add_pieces() = piece;
      pieces_.push_back(piece);
      if (Clock::System()->Now() >= next_keeping_) TERRANE_RETURN_IF_ERROR(KeepNewPieces());
    }
    bytes_ += news.bytes();
    return tell_(StrCat("copying: ", FormatBytes(bytes_), jobs_.Detour()));
  }

  absl::Status KeepNewPieces() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (unkept_.pieces().empty()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(keep_(unkept_));
    unkept_.Clear();
    next_keeping_ = Clock::System()->Now() + kBetweenKeptPieces;
    return absl::OkStatus();
  }

  client::Client& client_;
  ShardJobs& jobs_;
  const uint32_t base_;
  const KeepPieces& keep_;
  const client::CallOptions& call_;
  const Tell& tell_;
  Mutex mutex_;
  std::vector<v1::BackupManifest> pieces_ ABSL_GUARDED_BY(mutex_);
  v1::ArchivedPieces unkept_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime next_keeping_ ABSL_GUARDED_BY(mutex_){0};
  int64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool has_left_out_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);  // ends the jobs of all shards
};

}  // namespace

absl::StatusOr<v1::ChangeSourcesResponse> GetHistory(client::Client& client, uint64_t after, uint64_t until,
                                                     const client::CallOptions& call) {
  v1::GetHistoryRequest request;
  v1::ChangeSourcesResponse history;
  request.set_after(after);
  request.set_until(until);
  TERRANE_RETURN_IF_ERROR(client.Administer(request, &history, call));
  return history;
}

absl::Status ArchiveChangesByShards(client::Client& client, ShardJobs& jobs, ArchiveWriter& archive,
                                    const v1::ArchivedBase& base, const client::CallOptions& call,
                                    const std::function<absl::Status(int64_t)>& stored) {
  BaseRecorder recorder(&client, &archive, base, &call);
  TERRANE_ASSIGN_OR_RETURN(int64_t until_ms, recorder.SaveCatalog());
  TERRANE_ASSIGN_OR_RETURN(const v1::ChangeSourcesResponse history,
                           GetHistory(client, base.until_time(), EndOfMoment(until_ms), call));
  absl::Status goes_on;
  for (const auto& name : history.names()) {
    if (!name.resharded() || name.has_key_switch()) continue;
    until_ms = std::min(until_ms, LastMomentBeforeResharding(name.until()));
    goes_on.Update(absl::OutOfRangeError(name.name() + " was resharded"));
  }
  v1::SaveChangesRequest request;
  request.set_after(base.until_time());
  request.set_until(std::max(base.until_time(), EndOfMoment(until_ms)));
  v1::ArchivedChanges file;
  file.set_until(request.until());
  for (const v1::CatalogChange& change : history.catalog()) {
    if (change.hybrid_time() <= request.until()) *file.add_catalog() = change;
  }
  TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::ShardFile> files,
                           SaveChangesOfShards(jobs, base.number(), history, request));
  file.mutable_shard_files()->Add(files.begin(), files.end());
  int64_t changes = 0;
  for (const v1::ShardFile& one : files) changes += one.records();
  TERRANE_RETURN_IF_ERROR(recorder.SaveChanges(&file, until_ms, [&](v1::ArchivedBase& counted) {
    counted.set_until_time(request.until());
    counted.set_changes(counted.changes() + changes);
    counted.set_key_switches(counted.key_switches() +
                             std::ranges::count_if(file.catalog(), &v1::CatalogChange::has_key_switch));
    for (const v1::ShardFile& one : files) {
      counted.set_change_bytes(counted.change_bytes() + one.bytes());
      counted.set_stored_bytes(counted.stored_bytes() + one.stored_bytes());
    }
  }));
  TERRANE_RETURN_IF_ERROR(stored(changes));
  return goes_on;
}

absl::StatusOr<v1::BackupManifest> CopyChunksByShards(client::Client& client, ShardJobs& jobs, uint32_t base,
                                                      std::vector<v1::BackupManifest> pieces, const KeepPieces& keep,
                                                      const client::CallOptions& call, const Tell& tell) {
  return ChunkCopier(&client, &jobs, base, std::move(pieces), &keep, &call, &tell).Run();
}

}  // namespace terrane::tools
