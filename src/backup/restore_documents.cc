#include "backup/restore_documents.h"

#include <cstring>
#include <utility>

#include "common/base/mutex.h"
#include "document/builder.h"
#include "document/limits.h"
#include "document/value.h"

namespace terrane::tools {
namespace {

constexpr size_t kRestoreThreads = 4;
constexpr size_t kRestoreBatchDocuments = 2000;
constexpr size_t kRestoreBatchBytes = size_t{2} << 20;

// Hands out the documents of files in batches. Thread-safe.
class BatchReader {
 public:
  explicit BatchReader(std::vector<BackupFileReader> files) : files_(std::move(files)) {}

  // Empty at the end, or after Stop.
  absl::StatusOr<std::vector<std::string>> Next() {
    MutexLock lock(mutex_);
    std::vector<std::string> batch;
    size_t bytes = 0;
    while (file_ < files_.size() && batch.size() < kRestoreBatchDocuments && bytes < kRestoreBatchBytes) {
      const size_t left = block_.size() - used_;
      uint32_t size = 0;
      if (left >= sizeof size) {
        std::memcpy(&size, block_.data() + used_, sizeof size);
        if (size <= sizeof size || size > document::kMaxDocumentBytes) return Damaged();
      }
      if (size != 0 && size <= left) {
        batch.push_back(block_.substr(used_, size));
        used_ += size;
        bytes += size;
      } else if (!files_[file_].ended()) {
        TERRANE_ASSIGN_OR_RETURN(std::string next, files_[file_].Next());
        next.insert(0, block_, std::exchange(used_, 0));
        block_ = std::move(next);
      } else if (left == 0) {
        ++file_;
      } else {
        return Damaged();
      }
    }
    return batch;
  }
  void Stop() {
    MutexLock lock(mutex_);
    file_ = files_.size();
  }

 private:
  absl::Status Damaged() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return DataLoss(files_[file_].path(), " cannot be read as BSON documents");
  }

  Mutex mutex_;
  std::vector<BackupFileReader> files_ ABSL_GUARDED_BY(mutex_);
  size_t file_ ABSL_GUARDED_BY(mutex_) = 0;
  std::string block_ ABSL_GUARDED_BY(mutex_);
  size_t used_ ABSL_GUARDED_BY(mutex_) = 0;  // bytes of block_
};

// Returns the places of the documents that exist already.
absl::StatusOr<std::vector<size_t>> InsertRestored(client::Client& client, const std::string& collection,
                                                   const std::vector<std::string>& documents,
                                                   client::CallOptions call) {
  std::vector<size_t> existing;
  if (documents.empty()) return existing;
  call.without_retry_records = call.without_ids = call.allow_missing_key = true;
  TERRANE_ASSIGN_OR_RETURN(const client::InsertResult result, client.Insert(collection, documents, call));
  for (const v1::WriteError& error : result.errors) {
    const auto code = static_cast<absl::StatusCode>(error.code());
    if (code != absl::StatusCode::kAlreadyExists) return Annotate({code, error.message()}, "a document is refused");
    existing.push_back(static_cast<size_t>(error.index()));
  }
  return existing;
}

using ChangeList = std::vector<const v1::ArchivedChange*>;

enum class ByKey {
  kDelete,         // also a document whose key is equal only under the collection's collation
  kDeleteExactly,  // "paris" does not name "Paris"
  kReplace,        // the document gets its new content, if it exists
};

absl::Status ChangeByKey(client::Client& client, const std::string& collection, ByKey how, const ChangeList& changes,
                         const client::CallOptions& call) {
  const bool replaces = how == ByKey::kReplace;
  if (changes.empty()) return absl::OkStatus();
  std::vector<v1::BulkOperation> operations;
  for (const v1::ArchivedChange* change : changes) {
    document::Builder filter;
    // Without $eq, a value that is a document could be taken for operators.
    for (const document::Field& field : document::Fields(change->key()))
      filter.Append(field.name, document::Builder().Append("$eq", field.value));
    if (how == ByKey::kDeleteExactly) filter.Append(document::kCollationOperator, document::Collation().Spec());
    v1::BulkOperation& operation = operations.emplace_back();
    if (replaces) operation.mutable_replace()->set_replacement(change->document());
    replaces ? operation.mutable_replace()->set_filter(filter.Finish())
             : operation.mutable_remove()->set_filter(filter.Finish());
  }
  client::BulkWriteOptions options{.unordered = true, .cancelled = call.cancelled};
  options.writer = call.writer;
  if (call.deadline) options.idle_deadline = *call.deadline;
  TERRANE_ASSIGN_OR_RETURN(const client::BulkWriteResult done, client.BulkWrite(collection, operations, options));
  for (const v1::BulkResult& result : done.results) {
    if (result.code() != 0)
      return Annotate({static_cast<absl::StatusCode>(result.code()), result.message()},
                      replaces ? "a replacement is refused" : "a delete is refused");
  }
  return absl::OkStatus();
}

// Returns the changes whose documents exist already.
absl::StatusOr<ChangeList> InsertChanged(client::Client& client, const std::string& collection,
                                         const ChangeList& changes, const client::CallOptions& call) {
  std::vector<std::string> documents;
  for (const v1::ArchivedChange* change : changes) documents.push_back(change->document());
  TERRANE_ASSIGN_OR_RETURN(const std::vector<size_t> places, InsertRestored(client, collection, documents, call));
  ChangeList existing;
  for (const size_t place : places) existing.push_back(changes.at(place));
  return existing;
}

// Each change is of another document. A delete and an insert give the very bytes of the backup. A replacement would not:
// it keeps the old `_id` if the new one is an equal number of another type.
absl::Status ApplyLastChanges(client::Client& client, const RestoredCollection& target, const ChangeList& changes,
                              const client::CallOptions& call) {
  const std::string& collection = target.name;
  ChangeList deletes, inserts;
  for (const v1::ArchivedChange* change : changes) {
    if (change->kind() != v1::ArchivedChange::INSERT) deletes.push_back(change);
    if (change->kind() != v1::ArchivedChange::DELETE) inserts.push_back(change);
  }
  const ByKey exactly = target.collation.is_simple() ? ByKey::kDelete : ByKey::kDeleteExactly;
  TERRANE_RETURN_IF_ERROR(ChangeByKey(client, collection, exactly, deletes, call));
  // An older or a newer version, perhaps with another spelling of `_id`, may be in the way.
  TERRANE_ASSIGN_OR_RETURN(const ChangeList existing, InsertChanged(client, collection, inserts, call));
  TERRANE_RETURN_IF_ERROR(ChangeByKey(client, collection, ByKey::kDelete, existing, call));
  // Now a document exists only if this batch was sent twice.
  return InsertChanged(client, collection, existing, call).status();
}

std::string KeyOfChange(const v1::ArchivedChange& change, document::Collation collation = {}) {
  std::string key;
  for (const document::Field& field : document::Fields(change.key())) collation.AppendKey(field.value, &key);
  return key;
}

// The changes that decide the outcome, by key. They may run in any order.
//
// A transaction logs its changes by key, so the insert of "Paris" can precede the delete of "paris" that made room for it, and
// a file can end between the two. So a delete concerns only its own spelling. A write proves that all others are gone.
ChangeList LastChanges(const ChangeList& changes, document::Collation collation) {
  std::map<std::string, const v1::ArchivedChange*> last, last_write;
  for (const v1::ArchivedChange* change : changes) {
    last[KeyOfChange(*change)] = change;
    if (!collation.is_simple() && change->kind() != v1::ArchivedChange::DELETE)
      last_write[KeyOfChange(*change, collation)] = change;
  }
  ChangeList deciding;
  for (const auto& [key, change] : last) {
    if (collation.is_simple() || change->kind() == v1::ArchivedChange::DELETE ||
        last_write.at(KeyOfChange(*change, collation)) == change)
      deciding.push_back(change);
  }
  return deciding;
}

// In a capped collection, a document has the place of its last insert.
absl::Status ApplyInOrder(client::Client& client, const std::string& collection, const ChangeList& changes,
                          const client::CallOptions& call) {
  struct Last {
    const v1::ArchivedChange* change = nullptr;
    const v1::ArchivedChange* insert = nullptr;
  };
  std::map<std::string, Last> documents;
  for (const v1::ArchivedChange* change : changes) {
    Last& last = documents[KeyOfChange(*change)];
    last.change = change;
    if (change->kind() == v1::ArchivedChange::INSERT) last.insert = change;
  }
  ChangeList deletes, replacements, inserts;
  for (const auto& [key, last] : documents)
    (last.insert == nullptr && last.change->kind() == v1::ArchivedChange::REPLACE ? replacements : deletes)
        .push_back(last.change);
  TERRANE_RETURN_IF_ERROR(ChangeByKey(client, collection, ByKey::kDelete, deletes, call));
  TERRANE_RETURN_IF_ERROR(ChangeByKey(client, collection, ByKey::kReplace, replacements, call));
  size_t bytes = 0;
  for (const v1::ArchivedChange* change : changes) {
    const Last& last = documents[KeyOfChange(*change)];
    if (change != last.insert || last.change->kind() == v1::ArchivedChange::DELETE) continue;
    inserts.push_back(last.change);
    bytes += last.change->document().size();
    if (inserts.size() < kRestoreBatchDocuments && bytes < kRestoreBatchBytes) continue;
    TERRANE_RETURN_IF_ERROR(InsertChanged(client, collection, std::exchange(inserts, {}), call).status());
    bytes = 0;
  }
  return InsertChanged(client, collection, inserts, call).status();
}

}  // namespace

absl::Status InsertSavedDocuments(client::Client& client, const std::string& collection,
                                  std::vector<BackupFileReader> files, bool in_order, const client::CallOptions& call,
                                  const std::function<absl::Status(int64_t)>& inserted) {
  BatchReader reader(std::move(files));
  Mutex mutex;  // Guards no field: one thread at a time calls `inserted`.
  const auto insert_all = [&]() -> absl::Status {
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> batch, reader.Next());
      if (batch.empty()) return absl::OkStatus();
      TERRANE_RETURN_IF_ERROR(InsertRestored(client, collection, batch, call).status());
      MutexLock lock(mutex);
      TERRANE_RETURN_IF_ERROR(inserted(static_cast<int64_t>(batch.size())));
    }
  };
  return RunJobs(in_order ? 1 : kRestoreThreads, kRestoreThreads, [&](size_t) {
    absl::Status status = insert_all();
    if (!status.ok()) reader.Stop();
    return status;
  });
}

absl::Status ApplySavedChanges(client::Client& client, const std::map<uint32_t, RestoredCollection>& collections,
                               const v1::ArchivedChanges& file, const client::CallOptions& call) {
  std::map<uint32_t, ChangeList> by_collection;
  for (const v1::ArchivedChange& change : file.changes()) {
    if (!change.key().empty() && collections.contains(change.collection_id()))
      by_collection[change.collection_id()].push_back(&change);
  }
  std::vector<ChangeList> batches;
  for (const auto& [id, changes] : by_collection) {
    const RestoredCollection& target = collections.at(id);
    if (target.is_capped) {
      TERRANE_RETURN_IF_ERROR(Annotate(ApplyInOrder(client, target.name, changes, call), target.name));
      continue;
    }
    size_t bytes = kRestoreBatchBytes;
    for (const v1::ArchivedChange* change : LastChanges(changes, target.collation)) {
      if (bytes >= kRestoreBatchBytes || batches.back().size() == kRestoreBatchDocuments) {
        batches.emplace_back();
        bytes = 0;
      }
      batches.back().push_back(change);
      bytes += change->key().size() + change->document().size();
    }
  }
  return RunJobs(batches.size(), kRestoreThreads, [&](size_t job) {
    const RestoredCollection& target = collections.at(batches[job].front()->collection_id());
    return Annotate(ApplyLastChanges(client, target, batches[job], call), target.name);
  });
}

absl::Status CompareInOrder(client::Client& client, const std::string& collection,
                            std::vector<BackupFileReader> files) {
  BatchReader reader(std::move(files));
  const std::unique_ptr<client::Cursor> stored = client.Find(collection, {});
  for (int64_t number = 1;;) {
    TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> batch, reader.Next());
    if (batch.empty()) batch.emplace_back();  // stands for the end
    for (const std::string& saved : batch) {
      TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> document, stored->Next());
      if (document.value_or("") != saved)
        return DataLoss("it differs from the backup at its document ", number,
                        ". Drop the collection, and repeat the command with --resume");
      if (!document) return absl::OkStatus();
      ++number;
    }
  }
}

}  // namespace terrane::tools
