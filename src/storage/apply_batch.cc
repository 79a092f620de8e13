#include "storage/apply_batch.h"

#include <rocksdb/write_batch.h>

#include <algorithm>

#include "absl/container/flat_hash_map.h"
#include "common/base/status.h"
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
    has_put_second_key_ = has_put_second_key_ || by_statement;
    if (by_statement) Put(Family::kRetries, RetrySecondKey(copy, shard_key, id, session, statement), {});
  }
  void DeleteRetry(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                   int64_t statement) override {
    Delete(Family::kRetries, RetryKey(copy, shard_key, id, session, statement));
    if (MayHaveSecondKeys(copy, session))
      Delete(Family::kRetries, RetrySecondKey(copy, shard_key, id, session, statement));
  }
  void PutIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                     std::string_view id) override {
    PutReadable(Family::kIndexes, IndexKey(copy, index, values, shard_key, id), {});
  }
  void DeleteIndexEntry(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                        std::string_view id) override {
    Delete(Family::kIndexes, IndexKey(copy, index, values, shard_key, id));
  }

  void DeleteIndex(CopyId copy, uint32_t index) override {
    const RawRange range = IndexRange(copy, index, KeyRange());
    batch_.DeleteRange(Present()->handle(Family::kIndexes), range.min, *range.max).PermitUncheckedError();
    written_.ForgetEntries(range);
  }
  absl::StatusOr<std::vector<std::pair<std::string, std::string>>> FindIndexed(CopyId copy, uint32_t index,
                                                                               std::string_view values) override {
    std::vector<std::pair<std::string, std::string>> found;
    const auto add = [&](std::string_view key) {
      const std::optional<IndexKeyParts> parts = ParseIndexKey(key);
      if (parts && parts->values == values) found.emplace_back(parts->shard_key, parts->id);
    };
    const RawRange range = IndexPoint(copy, index, values);
    const std::vector<std::pair<std::string, bool>> own = written_.Entries(range);
    for (const auto& [key, is_present] : own) {
      if (is_present) add(key);
    }
    const std::shared_ptr<Database> database = hooks_.database();
    RangeIterator stored(*database, Family::kIndexes, range);
    const auto key_of = [](const auto& entry) { return std::string_view(entry.first); };
    for (; stored.Valid(); stored.Next()) {
      // What this batch has written counts more, and was added above.
      if (!std::ranges::binary_search(own, stored.key(), {}, key_of)) add(stored.key());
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

  size_t SizeBytes() const override { return batch_.GetDataSize(); }

  absl::Status Commit(Position applied) override {
    Put(Family::kState, std::string(kAppliedName), EncodeNumber(applied.value()));
    for (const std::string& name : ingested_) {
      Put(Family::kState, StrCat(kIngestedPrefix, name), EncodeNumber(applied.value()));
    }
    absl::Status status = database_->Write(&batch_, "writing a batch");
    batch_.Clear();
    written_.Clear();
    sessions_.clear();
    has_put_second_key_ = false;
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

  // The records of a bulk usually have none, and one search costs less than deleting a few keys.
  bool MayHaveSecondKeys(CopyId copy, std::string_view session) {
    constexpr int kDeletesForASearch = 4;
    if (has_put_second_key_) return true;
    const RawRange range = RetrySecondRange(copy, session);
    Session& known = sessions_[range.min];
    if (++known.deletes == kDeletesForASearch && !Present()->IsDiskSlow()) {
      const RangeIterator stored(*Present(), Family::kRetries, range);
      known.has_second_keys = stored.Valid() || !stored.status().ok();
    }
    return known.has_second_keys;
  }

  void Put(Family family, const std::string& key, std::string_view value) {
    batch_.Put(Present()->handle(family), key, ToSlice(value)).PermitUncheckedError();
  }
  // The batch can read this value, until the commit.
  void PutReadable(Family family, const std::string& key, std::string_view value) {
    Put(family, key, value);
    written_.NotePut(family, key.size(), value.size());
  }
  void Delete(Family family, const std::string& key) {
    batch_.Delete(Present()->handle(family), key).PermitUncheckedError();
    written_.NoteDelete(family, key.size());
  }
  absl::StatusOr<std::optional<std::string>> Get(Family family, const std::string& key) {
    if (const WrittenValues::Found found = written_.Find(family, key); found.written) {
      return found.value ? std::optional<std::string>(*found.value) : std::nullopt;
    }
    return hooks_.database()->Get(family, key);
  }

  BatchHooks hooks_;
  std::shared_ptr<Database> database_;
  rocksdb::WriteBatch batch_;
  WrittenValues written_;
  std::vector<std::string> ingested_;
  struct Session {
    int deletes = 0;
    bool has_second_keys = true;
  };
  absl::flat_hash_map<std::string, Session> sessions_;  // whose retry records this batch deletes
  bool has_put_second_key_ = false;
};

}  // namespace

std::unique_ptr<ApplyBatch> MakeApplyBatch(BatchHooks hooks) {
  return std::make_unique<ApplyBatchImpl>(std::move(hooks));
}

}  // namespace terrane::storage
