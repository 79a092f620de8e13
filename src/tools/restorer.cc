#include "tools/restorer.h"

#include <algorithm>
#include <cstring>
#include <fstream>
#include <map>
#include <mutex>
#include <thread>

#include "common/units.h"
#include "document/limits.h"

namespace terrane::tools {
namespace {

constexpr size_t kRestoreThreads = 4;
constexpr size_t kRestoreBatchDocuments = 2000;
constexpr size_t kRestoreBatchBytes = size_t{2} << 20;
constexpr std::chrono::milliseconds kBetweenLooksAtRestore(100);
// Names the backup while it is restored, so that --resume continues nothing else.
constexpr char kRestoreSetting[] = "restore.unfinished";

// Hands out the documents of a file in batches. Thread-safe.
class BatchReader {
 public:
  explicit BatchReader(std::filesystem::path path) : path_(std::move(path)), stream_(path_, std::ios::binary) {}

  // Empty at the end, or after Stop.
  absl::StatusOr<std::vector<std::string>> Next() {
    std::lock_guard lock(mutex_);
    std::vector<std::string> batch;
    for (size_t bytes = 0; !stopped_ && batch.size() < kRestoreBatchDocuments && bytes < kRestoreBatchBytes;) {
      std::string document(sizeof(uint32_t), '\0');
      if (stream_.read(document.data(), sizeof(uint32_t)).gcount() == 0 && stream_.eof()) break;
      uint32_t size = 0;
      std::memcpy(&size, document.data(), sizeof size);
      if (!stream_ || size <= sizeof size || size > document::kMaxDocumentBytes) return Damaged();
      document.resize(size);
      if (!stream_.read(document.data() + sizeof size, static_cast<std::streamsize>(size - sizeof size)))
        return Damaged();
      bytes += size;
      batch.push_back(std::move(document));
    }
    return batch;
  }
  void Stop() {
    std::lock_guard lock(mutex_);
    stopped_ = true;
  }

 private:
  absl::Status Damaged() const { return DataLoss(path_.native(), " cannot be read as BSON documents"); }

  const std::filesystem::path path_;
  std::mutex mutex_;
  std::ifstream stream_;
  bool stopped_ = false;
};

class Restorer {
 public:
  Restorer(client::Client* client, std::filesystem::path folder, const v1::BackupManifest* manifest,
           const RestoreSettings* settings, const Tell* tell)
      : client_(*client), folder_(std::move(folder)), manifest_(*manifest), settings_(*settings), tell_(*tell) {}

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &present_, settings_.call));
    TERRANE_RETURN_IF_ERROR(CheckTarget());
    TERRANE_RETURN_IF_ERROR(client_.SetSetting(kRestoreSetting, Mark(), settings_.call));
    for (int i = 0; i < catalog().chunks_size(); ++i) chunks_[catalog().chunks(i).collection_id()].push_back(i);
    for (const v1::Collection& collection : catalog().collections())
      TERRANE_RETURN_IF_ERROR(Annotate(RestoreDocuments(collection), collection.name()));
    for (const v1::Collection& collection : catalog().collections())
      TERRANE_RETURN_IF_ERROR(Annotate(BuildIndexes(collection), collection.name()));
    for (const auto& [name, value] : catalog().settings())
      TERRANE_RETURN_IF_ERROR(client_.SetSetting(name, value, settings_.call));
    TERRANE_RETURN_IF_ERROR(client_.SetSetting(kRestoreSetting, "", settings_.call));
    if (settings_.without_users || catalog().users().empty()) return absl::OkStatus();
    // This comes last, because this client may have no login afterwards.
    v1::RestoreUsersRequest users;
    v1::RestoreUsersResponse done;
    *users.mutable_users() = catalog().users();
    return client_.Administer(users, &done, settings_.call);
  }

 private:
  const v1::Catalog& catalog() const { return manifest_.catalog(); }
  std::string Mark() const { return StrCat(catalog().cluster(), "-", manifest_.created_ms()); }
  static const v1::Collection* Named(const v1::Catalog& catalog, const std::string& name) {
    const auto found = std::ranges::find(catalog.collections(), name, &v1::Collection::name);
    return found == catalog.collections().end() ? nullptr : &*found;
  }

  absl::Status CheckTarget() const {
    if (present_.shards().empty()) return FailedPrecondition("the cluster has no shard");
    if (present_.feature_level() < catalog().feature_level()) {
      return FailedPrecondition("the backup has feature level ", catalog().feature_level(), ", and the cluster has ",
                                present_.feature_level(), "; see terrane upgrade status");
    }
    const auto mark = present_.settings().find(kRestoreSetting);
    const bool begun = mark != present_.settings().end() && mark->second == Mark();
    for (const v1::Collection& collection : present_.collections()) {
      const v1::Collection* const saved = Named(catalog(), collection.name());
      const bool fits = begun && saved != nullptr && saved->shard_key() == collection.shard_key() &&
                        saved->unsharded() == collection.unsharded();
      if (settings_.resume && fits) continue;
      return FailedPrecondition("the cluster is not empty: it has ", collection.name(),
                                fits ? ". A restore of this backup was interrupted; to continue it, add --resume"
                                     : ". Restore into a new cluster");
    }
    return absl::OkStatus();
  }

  std::string ShardFor(const std::string& saved) const {
    if (std::ranges::count(present_.shards(), saved) > 0) return saved;
    const auto place = std::ranges::find(catalog().shards(), saved) - catalog().shards().begin();
    return present_.shards(static_cast<int>(place % present_.shards_size()));
  }

  absl::Status Create(const v1::Collection& collection) {
    if (collection.unsharded()) {
      v1::CreateUnshardedRequest request;
      request.set_name(collection.name());
      return client_.CreateUnsharded(request, settings_.call).status();
    }
    v1::RestoreCollectionRequest request;
    v1::CreateCollectionResponse response;
    request.set_name(collection.name());
    request.set_shard_key(collection.shard_key());
    for (const int place : chunks_[collection.id()]) {
      v1::Chunk& chunk = *request.add_chunks() = catalog().chunks(place);
      chunk.set_shard(ShardFor(chunk.shard()));
    }
    return client_.Administer(request, &response, settings_.call);
  }

  absl::Status RestoreDocuments(const v1::Collection& collection) {
    const v1::Collection* const begun = Named(present_, collection.name());
    if (begun == nullptr) TERRANE_RETURN_IF_ERROR(Create(collection));
    for (const v1::BackupManifest::File& file : manifest_.files()) {
      if (file.collection_id() != collection.id()) continue;
      BatchReader reader(folder_ / file.name());
      TERRANE_RETURN_IF_ERROR(RunJobs(kRestoreThreads, kRestoreThreads, [&](size_t) {
        absl::Status status = InsertAll(collection.name(), &reader);
        if (!status.ok()) reader.Stop();
        return status;
      }));
    }
    // A shard may answer a write before it has applied it, and its digests lag behind until then. A count waits for
    // those writes on every shard of the collection.
    TERRANE_RETURN_IF_ERROR(client_.Count(collection.name(), "", settings_.call).status());
    return Compare(collection);
  }

  absl::Status InsertAll(const std::string& collection, BatchReader* reader) {
    client::CallOptions call = settings_.call;
    call.without_retry_records = call.without_ids = true;
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> batch, reader->Next());
      if (batch.empty()) return absl::OkStatus();
      TERRANE_ASSIGN_OR_RETURN(const client::InsertResult result, client_.Insert(collection, batch, call));
      // A document exists already if a batch was sent twice. The digests show whether it is the right one.
      for (const v1::WriteError& error : result.errors) {
        const auto code = static_cast<absl::StatusCode>(error.code());
        if (code != absl::StatusCode::kAlreadyExists) return Annotate({code, error.message()}, "a document is refused");
      }
      std::lock_guard lock(mutex_);
      documents_ += static_cast<int64_t>(batch.size());
      TERRANE_RETURN_IF_ERROR(
          tell_(StrCat("restoring: ", FormatCount(documents_), " of ", FormatCount(total_), " documents")));
    }
  }

  absl::Status Compare(const v1::Collection& collection) {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListChunksResponse restored,
                             client_.ListChunks(collection.name(), settings_.call));
    const std::vector<int>& places = chunks_[collection.id()];
    if (std::cmp_not_equal(restored.chunks_size(), places.size()))
      return FailedPrecondition("its chunks were split during the restore, so they cannot be compared");
    for (size_t i = 0; i < places.size(); ++i) {
      const v1::ChunkInfo& chunk = restored.chunks(static_cast<int>(i));
      if (!chunk.has_digest()) return Unavailable("shard ", chunk.chunk().shard(), " does not answer");
      const v1::Digest& is = chunk.digest().documents();
      const v1::Digest& was = manifest_.digests(places[i]);
      if (is.SerializeAsString() == was.SerializeAsString()) continue;
      return DataLoss("chunk ", i + 1, " has ", FormatCount(is.count()), " documents with the digest ", SumText(is),
                      ", and the backup has ", FormatCount(was.count()), " with ", SumText(was),
                      ". An application or a TTL index may have changed it. Drop the collection, and repeat the "
                      "command with --resume");
    }
    return absl::OkStatus();
  }

  absl::Status BuildIndexes(const v1::Collection& collection) {
    for (const v1::Index& index : collection.indexes()) {
      if (index.state() == v1::Index::FAILED) continue;
      v1::CreateIndexRequest request;
      request.set_collection(collection.name());
      *request.mutable_index() = index;
      TERRANE_RETURN_IF_ERROR(client_.CreateIndex(request, settings_.call).status());
    }
    for (bool building = !collection.indexes().empty(); building;) {
      TERRANE_ASSIGN_OR_RETURN(const v1::ListIndexesResponse list,
                               client_.ListIndexes(collection.name(), settings_.call));
      building = false;
      for (const v1::IndexInfo& info : list.indexes()) {
        if (info.index().state() == v1::Index::FAILED) TERRANE_RETURN_IF_ERROR(CheckFailed(collection, info.index()));
        if (info.index().state() != v1::Index::BUILDING || std::exchange(building, true)) continue;
        TERRANE_RETURN_IF_ERROR(
            tell_(StrCat("building the index ", info.index().name(), " of ", collection.name(), ": ",
                         FormatCount(info.documents_added()), " of ", FormatCount(info.documents()))));
      }
      if (building) std::this_thread::sleep_for(kBetweenLooksAtRestore);
    }
    return absl::OkStatus();
  }

  // An index that was still being built at the backup may fail, as it would have there.
  static absl::Status CheckFailed(const v1::Collection& collection, const v1::Index& failed) {
    const auto saved = std::ranges::find(collection.indexes(), failed.name(), &v1::Index::name);
    if (saved == collection.indexes().end() || saved->state() != v1::Index::READY) return absl::OkStatus();
    return FailedPrecondition("the index ", failed.name(), " cannot be built: ", failed.problem());
  }

  client::Client& client_;
  const std::filesystem::path folder_;
  const v1::BackupManifest& manifest_;
  const RestoreSettings& settings_;
  const Tell& tell_;
  const int64_t total_ = TotalOf(manifest_).count();
  v1::Catalog present_;                          // of the cluster, before this restore
  std::map<uint32_t, std::vector<int>> chunks_;  // by collection: their places in the manifest
  std::mutex mutex_;
  int64_t documents_ = 0;  // guarded by mutex_
};

}  // namespace

absl::Status Restore(client::Client& client, const std::filesystem::path& folder, const v1::BackupManifest& manifest,
                     const RestoreSettings& settings, const Tell& tell) {
  return Restorer(&client, folder, &manifest, &settings, &tell).Run();
}

}  // namespace terrane::tools
