#include "shard/backup/load_job.h"

#include <algorithm>
#include <deque>
#include <map>
#include <mutex>

#include "absl/container/flat_hash_set.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "migration/ownership/convert.h"
#include "storage/archive/run_jobs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

using LoadTarget = v1::LoadChunksRequest::Target;

// The changes lie in a scratch table, sorted like the documents. The latest one of a document comes first.
std::string KeyInScratch(uint32_t collection, std::string_view shard_key) {
  std::string key;
  document::AppendBig(collection, &key);
  return key.append(shard_key);
}

std::string DocumentInScratch(const v1::ShardChangeFile::Change& change) {
  return KeyInScratch(change.collection_id(), change.shard_key()).append(change.id());
}

storage::ScratchRecord RecordInScratch(const v1::ShardChangeFile::Change& change) {
  storage::ScratchRecord record;
  record.key = DocumentInScratch(change);
  document::AppendBig(~uint64_t{change.time()}, &record.key);
  document::AppendBig(~change.order(), &record.key);
  PackedRecord{.shard_key = change.shard_key(), .id = change.id(), .value = change.document()}.AppendTo(&record.value);
  return record;
}

// The last change of each document of a chunk.
class LastChanges {
 public:
  // `scratch` may be null.
  LastChanges(const storage::Scratch* scratch, uint32_t collection, KeyRange range)
      : prefix_(KeyInScratch(collection, "")), range_(std::move(range)) {
    if (scratch == nullptr) return;
    cursor_ = scratch->NewCursor();
    cursor_->Seek(KeyInScratch(collection, range_.min));
    Read();
  }

  // Null at the end. An empty value stands for a deletion.
  const PackedRecord* current() const { return is_valid_ ? &current_ : nullptr; }
  absl::Status status() const { return cursor_ != nullptr ? cursor_->status() : absl::OkStatus(); }
  void Next() {
    const std::string document = StrCat(prefix_, current_.shard_key, current_.id);
    while (cursor_->Valid() && cursor_->key().starts_with(document)) cursor_->Next();
    Read();
  }

 private:
  void Read() {
    std::string_view value = cursor_->Valid() && cursor_->key().starts_with(prefix_) ? cursor_->value() : "";
    is_valid_ = current_.TakeFrom(&value) && range_.Contains(current_.shard_key);
  }

  const std::string prefix_;
  const KeyRange range_;
  std::unique_ptr<storage::ScratchCursor> cursor_;
  PackedRecord current_;
  bool is_valid_ = false;
};

// Neighbouring chunks share a file if they were split after the base was copied. Thread-safe.
class RecentFiles {
 public:
  struct File {
    std::once_flag read;
    absl::StatusOr<std::string> content;
  };
  RecentFiles(JobFiles* files, size_t most) : files_(*files), most_(most) {}

  std::shared_ptr<const File> Get(const v1::ShardFile* wanted) {
    MutexLock lock(mutex_);
    const auto known = std::ranges::find(recent_, wanted, &Entry::first);
    const std::shared_ptr<File> file =
        known != recent_.end() ? known->second : recent_.emplace_back(wanted, std::make_shared<File>()).second;
    if (recent_.size() > most_) recent_.pop_front();
    lock.unlock();
    std::call_once(file->read, [&] {
      file->content = files_.Content(*wanted);
      files_.TellProgress(wanted->bytes()).IgnoreError();
    });
    return file;
  }

 private:
  using Entry = std::pair<const v1::ShardFile*, std::shared_ptr<File>>;

  JobFiles& files_;
  const size_t most_;
  Mutex mutex_;
  std::deque<Entry> recent_ ABSL_GUARDED_BY(mutex_);
};

class LoadJob {
 public:
  LoadJob(const Core* core, const HoldRestoredFiles* hold, const v1::LoadChunksRequest* request, size_t threads,
          JobFiles* files)
      : core_(*core), hold_(*hold), request_(*request), threads_(threads), files_(*files), recent_(files, threads) {
    for (const v1::ShardFile& file : request_.document_files()) {
      if (!file.collections().empty()) documents_[file.collections(0)].push_back(&file);
    }
    for (const LoadTarget& target : request_.targets())
      ranges_[{target.saved_collection_id(), target.chunk().range().min()}] = FromProto(target.chunk().range());
  }

  absl::Status Run() {
    if (!request_.change_files().empty()) {
      TERRANE_ASSIGN_OR_RETURN(changes_, core_.store->NewScratch());
    }
    // The latest first, so that the table need not take the older versions of a document.
    TERRANE_RETURN_IF_ERROR(archive::RunJobs(request_.change_files().size(), threads_, [this](size_t number) {
      return SortChanges(request_.change_files().rbegin()[static_cast<ptrdiff_t>(number)]);
    }));
    // One chunk that has moved shall not cost the others their turn.
    struct {
      Mutex mutex;
      absl::Status status ABSL_GUARDED_BY(mutex);
    } moved;
    TERRANE_RETURN_IF_ERROR(archive::RunJobs(request_.targets().size(), threads_, [&](size_t number) {
      absl::Status status = Load(static_cast<int>(number));
      if (!absl::IsAborted(status)) return status;
      const MutexLock lock(moved.mutex);
      moved.status.Update(status);
      return absl::OkStatus();
    }));
    const MutexLock lock(moved.mutex);
    return moved.status;
  }

 private:
  bool IsWanted(const v1::ShardChangeFile::Change& change) const {
    const auto next = ranges_.upper_bound({change.collection_id(), change.shard_key()});
    return change.time() <= request_.until() && next != ranges_.begin() &&
           std::prev(next)->first.first == change.collection_id() &&
           std::prev(next)->second.Contains(change.shard_key());
  }

  absl::Status SortChanges(const v1::ShardFile& file) {
    TERRANE_RETURN_IF_ERROR(core_.store->CheckSpace(static_cast<uint64_t>(file.bytes())));
    TERRANE_ASSIGN_OR_RETURN(const v1::ShardChangeFile content, files_.Changes(file));
    std::vector<storage::ScratchRecord> records;
    absl::flat_hash_set<std::string> seen;
    const std::unique_ptr<storage::ScratchCursor> known = changes_->NewCursor();
    for (auto change = content.changes().rbegin(); change != content.changes().rend(); ++change) {
      if (!IsWanted(*change)) continue;
      const auto [document, is_latest] = seen.insert(DocumentInScratch(*change));
      if (!is_latest) continue;
      storage::ScratchRecord record = RecordInScratch(*change);
      known->Seek(*document);
      if (!known->Valid() || known->key() > record.key) records.push_back(std::move(record));
    }
    TERRANE_RETURN_IF_ERROR(changes_->Put(records));
    return files_.TellProgress(file.bytes());
  }

  // Calls `visit` for the documents that the base has in the range.
  absl::Status VisitBase(uint32_t collection, const KeyRange& range,
                         absl::FunctionRef<absl::Status(const PackedRecord&)> visit) {
    const auto files = documents_.find(collection);
    if (files == documents_.end()) return absl::OkStatus();
    auto next = std::ranges::partition_point(
        files->second, [&range](const v1::ShardFile* file) { return file->last_key() < range.min; });
    for (; next != files->second.end() && (!range.max || (*next)->first_key() < *range.max); ++next) {
      const std::shared_ptr<const RecentFiles::File> file = recent_.Get(*next);
      TERRANE_RETURN_IF_ERROR(file->content.status());
      PackedRecord document;
      for (std::string_view rest = *file->content; !rest.empty();) {
        if (!document.TakeFrom(&rest)) return DataLoss((*next)->name(), " is damaged: it ends within a document");
        if (range.Contains(document.shard_key)) TERRANE_RETURN_IF_ERROR(visit(document));
      }
    }
    return absl::OkStatus();
  }

  absl::Status Load(int number) {
    const LoadTarget& target = request_.targets(number);
    ChunkFiller filler(&core_, &hold_, &files_, &target.chunk());
    TERRANE_RETURN_IF_ERROR(filler.Begin(request_.as_writes() || request_.overwrites(), request_.writer()));
    TERRANE_RETURN_IF_ERROR(request_.overwrites() ? Overwrite(target, filler) : MergeWithBase(target, filler));
    v1::JobNews news;
    news.add_loaded(number);
    return files_.Tell(std::move(news));
  }

  // The deletes go first, because a new `_id` may equal a deleted one under the collection's collation.
  absl::Status Overwrite(const LoadTarget& target, ChunkFiller& filler) {
    for (const bool deletes : {true, false}) {
      LastChanges changes(changes_.get(), target.saved_collection_id(), FromProto(target.chunk().range()));
      for (; changes.current() != nullptr; changes.Next()) {
        if (changes.current()->value.empty() == deletes) TERRANE_RETURN_IF_ERROR(filler.Overwrite(*changes.current()));
      }
      TERRANE_RETURN_IF_ERROR(changes.status());
      TERRANE_RETURN_IF_ERROR(filler.Finish());
    }
    return absl::OkStatus();
  }

  absl::Status MergeWithBase(const LoadTarget& target, ChunkFiller& filler) {
    const KeyRange range = FromProto(target.chunk().range());
    LastChanges changes(changes_.get(), target.saved_collection_id(), range);
    const auto take_change = [&] {
      absl::Status added = changes.current()->value.empty() ? absl::OkStatus() : filler.Add(*changes.current());
      changes.Next();
      return added;
    };
    const auto place_of = [](const PackedRecord& record) { return DocumentPlace(record.shard_key, record.id); };
    TERRANE_RETURN_IF_ERROR(
        VisitBase(target.saved_collection_id(), range, [&](const PackedRecord& saved) -> absl::Status {
          while (changes.current() != nullptr && place_of(*changes.current()) < place_of(saved))
            TERRANE_RETURN_IF_ERROR(take_change());
          if (changes.current() != nullptr && place_of(*changes.current()) == place_of(saved)) return take_change();
          if (changes.current() == nullptr) TERRANE_RETURN_IF_ERROR(changes.status());
          return filler.Add(saved);
        }));
    while (changes.current() != nullptr) TERRANE_RETURN_IF_ERROR(take_change());
    TERRANE_RETURN_IF_ERROR(changes.status());
    return filler.Finish();
  }

  const Core& core_;
  const HoldRestoredFiles& hold_;
  const v1::LoadChunksRequest& request_;
  const size_t threads_;
  JobFiles& files_;
  RecentFiles recent_;
  std::map<uint32_t, std::vector<const v1::ShardFile*>> documents_;   // by collection
  std::map<std::pair<uint32_t, std::string_view>, KeyRange> ranges_;  // of the targets, by collection and first key
  std::unique_ptr<storage::Scratch> changes_;                         // null: there are none
};

}  // namespace

absl::Status LoadChunks(const Core& core, const HoldRestoredFiles& hold, const v1::LoadChunksRequest& request,
                        size_t threads, JobFiles& files) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(core.proposer->CheckKnows(kVersion02Level, "a restore by the shards"));
  return LoadJob(&core, &hold, &request, threads, &files).Run();
}

}  // namespace terrane::shard
