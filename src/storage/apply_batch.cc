#include "storage/apply_batch.h"

#include <rocksdb/write_batch.h>

#include "absl/container/btree_map.h"
#include "common/status.h"
#include "storage/prefetch.h"
#include "storage/range_iterator.h"
#include "storage/views.h"
#include "storage/written_values.h"

namespace terrane::storage {
namespace {

class ApplyBatchImpl : public ApplyBatch {
 public:
  explicit ApplyBatchImpl(BatchHooks hooks) : hooks_(std::move(hooks)), written_(&batch_) {}
  ~ApplyBatchImpl() override {
    if (database_ != nullptr && batch_.Count() > 0) database_->oplog_bases().Clear();
  }

  absl::StatusOr<std::optional<std::string>> GetDocument(CopyId copy, std::string_view shard_key,
                                                         std::string_view id) override {
    return Get(Family::kDocuments, DocumentKey(copy, shard_key, id));
  }
  void PutDocument(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view document) override {
    PutReadable(Family::kDocuments, DocumentKey(copy, shard_key, id), document);
  }
  void DeleteDocument(CopyId copy, std::string_view shard_key, std::string_view id) override {
    Delete(Family::kDocuments, DocumentKey(copy, shard_key, id));
  }

  absl::StatusOr<std::optional<std::string>> GetRetry(CopyId copy, std::string_view shard_key, std::string_view id,
                                                      std::string_view session, int64_t statement) override {
    return Get(Family::kRetries, RetryKey(copy, shard_key, id, session, statement));
  }
  void PutRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                int64_t statement, std::string_view record, bool by_statement) override {
    PutReadable(Family::kRetries, RetryKey(copy, shard_key, id, session, statement), record);
    if (by_statement) Put(Family::kRetries, RetrySecondKey(copy, shard_key, id, session, statement), {});
  }
  void DeleteRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                   int64_t statement) override {
    Delete(Family::kRetries, RetryKey(copy, shard_key, id, session, statement));
    Delete(Family::kRetries, RetrySecondKey(copy, shard_key, id, session, statement));
  }
  void PutIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                     std::string_view id) override {
    SetEntry(IndexKey(copy, index, values, shard_key, id), true);
  }
  void DeleteIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                        std::string_view id) override {
    SetEntry(IndexKey(copy, index, values, shard_key, id), false);
  }

  void DeleteIndex(CopyId copy, uint32_t index) override {
    const RawRange range = IndexRange(copy, index, KeyRange());
    batch_.DeleteRange(Present()->handle(Family::kIndexes), range.min, *range.max).PermitUncheckedError();
    entries_.erase(entries_.lower_bound(range.min), entries_.lower_bound(*range.max));
  }
  absl::StatusOr<std::vector<std::pair<std::string, std::string>>> FindIndexed(CopyId copy, uint32_t index,
                                                                               std::string_view values) override {
    std::vector<std::pair<std::string, std::string>> found;
    const auto add = [&](std::string_view key) {
      const std::optional<IndexKeyParts> parts = ParseIndexKey(key);
      if (parts && parts->values == values) found.emplace_back(parts->shard_key, parts->id);
    };
    const RawRange range = IndexPoint(copy, index, values);
    for (auto own = entries_.lower_bound(range.min); own != entries_.end() && own->first < *range.max; ++own) {
      if (own->second) add(own->first);
    }
    if (MayPrefetch()) {
      PrefetchList list;
      list.AddIndexed(copy, index, values);
      while (!IsInMemory(*Present(), list) && PrefetchMore()) {
      }
    }
    RangeIterator stored(*Present(), Family::kIndexes, range);
    for (; stored.Valid(); stored.Next()) {
      // What this batch has written counts more, and was added above.
      if (!entries_.contains(ToAbsl(stored.key()))) add(stored.key());
    }
    TERRANE_RETURN_IF_ERROR(stored.status());
    return found;
  }

  void PutOplog(Position position, std::string_view entry, uint64_t subject) override {
    Database& database = *Present();
    database.oplog_bases().Put(database, position, entry, subject, &batch_);
  }

  absl::StatusOr<std::optional<std::string>> GetState(std::string_view name) override {
    return Get(Family::kState, std::string(name));
  }
  void PutState(std::string_view name, std::string_view value) override {
    Require(!name.starts_with('_'), "a state name begins with _");
    PutReadable(Family::kState, std::string(name), value);
  }
  void DeleteState(std::string_view name) override {
    Require(!name.starts_with('_'), "a state name begins with _");
    Delete(Family::kState, std::string(name));
  }

  void MarkIngested(std::span<const std::string> names) override {
    ingested_.insert(ingested_.end(), names.begin(), names.end());
  }

  void BeforeDiskReads(const std::function<bool()>& prefetch) override { prefetch_ = prefetch; }

  size_t SizeBytes() const override { return batch_.GetDataSize() + entry_bytes_; }

  absl::Status Commit(Position applied) override {
    Put(Family::kState, std::string(kAppliedName), EncodeNumber(applied.value()));
    for (const std::string& name : ingested_) {
      Put(Family::kState, StrCat(kIngestedPrefix, name), EncodeNumber(applied.value()));
    }
    rocksdb::ColumnFamilyHandle* const indexes = database_->handle(Family::kIndexes);
    for (const auto& [key, is_present] : entries_)
      (is_present ? batch_.Put(indexes, key, {}) : batch_.Delete(indexes, key)).PermitUncheckedError();
    absl::Status status = database_->Write(&batch_, "writing a batch");
    batch_.Clear();
    written_.Clear();
    entries_.clear();
    entry_bytes_ = 0;
    database_.reset();
    std::vector<std::string> ingested = std::exchange(ingested_, {});
    TERRANE_RETURN_IF_ERROR(status);
    hooks_.committed(applied, std::move(ingested));
    return absl::OkStatus();
  }

 private:
  // Asks for the database again while the batch is empty, because a checkpoint may have replaced it since.
  const std::shared_ptr<Database>& Present() {
    if (database_ == nullptr || batch_.Count() == 0) database_ = hooks_.database();
    return database_;
  }

  void SetEntry(std::string key, bool is_present) {
    entry_bytes_ += key.size();
    entries_.insert_or_assign(std::move(key), is_present);
  }
  void Put(Family family, const std::string& key, std::string_view value) {
    batch_.Put(Present()->handle(family), key, ToSlice(value)).PermitUncheckedError();
  }
  // The batch can read this value, until the commit.
  void PutReadable(Family family, const std::string& key, std::string_view value) {
    Put(family, key, value);
    written_.NotePut(family, key, value.size());
  }
  void Delete(Family family, const std::string& key) {
    batch_.Delete(Present()->handle(family), key).PermitUncheckedError();
    written_.NoteDelete(family, key);
  }
  absl::StatusOr<std::optional<std::string>> Get(Family family, const std::string& key) {
    if (const WrittenValues::Found found = written_.Find(family, key); found.written) {
      return found.value ? std::optional<std::string>(*found.value) : std::nullopt;
    }
    if (family != Family::kState && MayPrefetch()) {
      do {
        auto found = Present()->Get(family, key, nullptr, Reach::kMemory);
        if (!absl::IsAborted(found.status())) return found;
      } while (PrefetchMore());
    }
    return Present()->Get(family, key);
  }

  bool MayPrefetch() { return prefetch_ && !is_prefetching_ && Present()->IsDiskSlow(); }
  bool PrefetchMore() {
    is_prefetching_ = true;
    const bool has_read = prefetch_();
    is_prefetching_ = false;
    return has_read;
  }

  BatchHooks hooks_;
  std::shared_ptr<Database> database_;
  rocksdb::WriteBatch batch_;
  WrittenValues written_;
  // Of indexes, each with whether it is present. RocksDB gets them at the commit, because it takes sorted keys faster.
  absl::btree_map<std::string, bool> entries_;
  size_t entry_bytes_ = 0;
  std::vector<std::string> ingested_;
  std::function<bool()> prefetch_;
  bool is_prefetching_ = false;
};

}  // namespace

std::unique_ptr<ApplyBatch> MakeApplyBatch(BatchHooks hooks) {
  return std::make_unique<ApplyBatchImpl>(std::move(hooks));
}

}  // namespace terrane::storage
