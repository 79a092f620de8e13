// Cursors: RocksDB iterators with bounds that split each key into its parts.
#include "common/base/status.h"
#include "storage/database.h"
#include "storage/range_iterator.h"

namespace terrane::storage {
namespace {

absl::Status BadKey(const char* family, std::string_view key) {
  return DataLoss(family, ": a key of ", key.size(), " bytes cannot be decoded");
}

// Implements `Interface` over the keys of one column family. `parse` splits a key into its parts. If it returns
// nullopt, the cursor ends with kDataLoss.
template <typename Interface, auto parse>
class ParsingCursor : public Interface {
 public:
  ParsingCursor(const char* family, std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep)
      : keep_(std::move(keep)), family_(family), iterator_(std::move(iterator)) {
    Load();
  }

  bool Valid() const final { return parts_.has_value(); }
  void Next() final {
    iterator_->Next();
    Load();
  }
  absl::Status status() const final { return bad_.ok() ? iterator_->status() : bad_; }

 protected:
  // Moves to the first key at or after `key`, in the direction of the cursor. With `after`, passes over `key` itself.
  void SeekKey(std::string_view key, bool after) {
    iterator_->Seek(key);
    if (after && iterator_->Valid() && iterator_->key() == key) iterator_->Next();
    Load();
  }
  bool backward() const { return iterator_->backward(); }
  const auto& parts() const { return *parts_; }
  std::string_view value() const { return iterator_->value(); }

 private:
  void Load() {
    parts_.reset();
    if (!bad_.ok() || !iterator_->Valid()) return;
    new (&parts_) auto(parse(iterator_->key()));  // a copy would wait for the stores of its fields
    if (!parts_) bad_ = BadKey(family_, iterator_->key());
  }

  std::shared_ptr<const void> keep_;  // outlives the iterator
  const char* const family_;
  std::unique_ptr<RangeIterator> iterator_;
  decltype(parse(std::string_view())) parts_;  // points into the iterator's key
  absl::Status bad_;
};

class DocumentCursorImpl final : public ParsingCursor<DocumentCursor, ParseDocumentKey> {
 public:
  DocumentCursorImpl(CopyId copy, std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep)
      : ParsingCursor("documents", std::move(iterator), std::move(keep)), copy_(copy) {}
  std::string_view shard_key() const override { return parts().shard_key; }
  std::string_view id() const override { return parts().id; }
  std::string_view document() const override { return value(); }
  void Seek(std::string_view shard_key, std::string_view id) override {
    SeekKey(backward() ? DocumentKey(copy_, shard_key, id) : DocumentBound(copy_, shard_key, id), /*after=*/false);
  }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    SeekKey(DocumentKey(copy_, shard_key, id), /*after=*/true);
  }

 private:
  const CopyId copy_;
};

class RetryCursorImpl final : public ParsingCursor<RetryCursor, ParseRetryKey> {
 public:
  RetryCursorImpl(std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep)
      : ParsingCursor("retries", std::move(iterator), std::move(keep)) {}
  std::string_view shard_key() const override { return parts().shard_key; }
  std::string_view id() const override { return parts().id; }
  std::string_view session() const override { return parts().session; }
  int64_t statement() const override { return parts().statement; }
  std::string_view record() const override { return value(); }
};

// Walks the second order of `retries`, and takes the records from the first.
class StatementCursor final : public RetryCursor {
 public:
  StatementCursor(size_t session_bytes, std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const ReadView> view)
      : view_(std::move(view)), iterator_(std::move(iterator)), session_bytes_(session_bytes) {
    status_ = Fetch();
  }
  bool Valid() const override { return record_.has_value(); }
  void Next() override {
    iterator_->Next();
    status_ = Fetch();
  }
  absl::Status status() const override { return status_; }
  std::string_view shard_key() const override { return parts_.shard_key; }
  std::string_view id() const override { return parts_.id; }
  std::string_view session() const override { return parts_.session; }
  int64_t statement() const override { return parts_.statement; }
  std::string_view record() const override { return *record_; }

 private:
  absl::Status Fetch() {
    record_.reset();
    for (; iterator_->Valid(); iterator_->Next()) {
      const std::optional<RetryKeyParts> parts = ParseRetrySecondKey(iterator_->key());
      if (!parts) return BadKey("retries", iterator_->key());
      if (parts->session.size() != session_bytes_) continue;  // another session whose key begins alike
      parts_ = *parts;
      TERRANE_ASSIGN_OR_RETURN(
          record_, view_->GetRetry(parts_.copy, parts_.shard_key, parts_.id, parts_.session, parts_.statement));
      return record_ ? absl::OkStatus() : DataLoss("retries: the second index names a record that does not exist");
    }
    return iterator_->status();
  }

  const std::shared_ptr<const ReadView> view_;  // outlives the iterator
  const std::unique_ptr<RangeIterator> iterator_;
  const size_t session_bytes_;
  RetryKeyParts parts_;
  std::optional<std::string> record_;
  absl::Status status_;
};

class IndexCursorImpl final : public ParsingCursor<IndexCursor, ParseIndexKey> {
 public:
  IndexCursorImpl(CopyId copy, uint32_t index, std::unique_ptr<RangeIterator> iterator,
                  std::shared_ptr<const void> keep)
      : ParsingCursor("indexes", std::move(iterator), std::move(keep)), copy_(copy), index_(index) {}
  std::string_view values() const override { return parts().values; }
  std::string_view shard_key() const override { return parts().shard_key; }
  std::string_view id() const override { return parts().id; }
  void Seek(std::string_view values, std::string_view shard_key) override {
    SeekKey(IndexBound(copy_, index_, values, shard_key), /*after=*/false);
  }
  void SeekAfter(std::string_view values, std::string_view shard_key, std::string_view id) override {
    SeekKey(IndexKey(copy_, index_, values, shard_key, id), /*after=*/true);
  }

 private:
  const CopyId copy_;
  const uint32_t index_;
};

class StoredOplogCursor final : public ParsingCursor<OplogCursor, ParseOplogKey> {
 public:
  StoredOplogCursor(std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep)
      : ParsingCursor("oplog", std::move(iterator), std::move(keep)) {}
  Position position() const override { return parts(); }
  std::string_view entry() const override { return value(); }
};

// Makes whole entries of patches.
class OplogCursorImpl final : public OplogCursor {
 public:
  OplogCursorImpl(const Database* database, const rocksdb::Snapshot* snapshot, std::unique_ptr<RangeIterator> iterator,
                  std::shared_ptr<const void> keep)
      : database_(*database), snapshot_(snapshot), stored_(std::move(iterator), std::move(keep)) {
    Expand();
  }
  bool Valid() const override { return expanded_.ok() && stored_.Valid(); }
  void Next() override {
    stored_.Next();
    Expand();
  }
  absl::Status status() const override { return expanded_.ok() ? stored_.status() : expanded_.status(); }
  Position position() const override { return stored_.position(); }
  std::string_view entry() const override { return IsOplogPatch(stored_.entry()) ? *expanded_ : stored_.entry(); }

 private:
  void Expand() {
    if (Valid() && IsOplogPatch(stored_.entry()))
      expanded_ = ExpandOplogPatch(database_, snapshot_, stored_.position(), stored_.entry());
  }

  const Database& database_;
  const rocksdb::Snapshot* const snapshot_;
  StoredOplogCursor stored_;
  absl::StatusOr<std::string> expanded_ = std::string();
};

}  // namespace

std::unique_ptr<DocumentCursor> MakeDocumentCursor(CopyId copy, std::unique_ptr<RangeIterator> iterator,
                                                   std::shared_ptr<const void> keep) {
  return std::make_unique<DocumentCursorImpl>(copy, std::move(iterator), std::move(keep));
}

std::unique_ptr<RetryCursor> MakeRetryCursor(std::unique_ptr<RangeIterator> iterator,
                                             std::shared_ptr<const void> keep) {
  return std::make_unique<RetryCursorImpl>(std::move(iterator), std::move(keep));
}

std::unique_ptr<IndexCursor> MakeIndexCursor(CopyId copy, uint32_t index, std::unique_ptr<RangeIterator> iterator,
                                             std::shared_ptr<const void> keep) {
  return std::make_unique<IndexCursorImpl>(copy, index, std::move(iterator), std::move(keep));
}

std::unique_ptr<OplogCursor> MakeOplogCursor(const Database* database, const rocksdb::Snapshot* snapshot,
                                             std::unique_ptr<RangeIterator> iterator,
                                             std::shared_ptr<const void> keep) {
  return std::make_unique<OplogCursorImpl>(database, snapshot, std::move(iterator), std::move(keep));
}

std::unique_ptr<RetryCursor> MakeStatementCursor(std::string_view session, std::unique_ptr<RangeIterator> iterator,
                                                 std::shared_ptr<const ReadView> view) {
  return std::make_unique<StatementCursor>(session.size(), std::move(iterator), std::move(view));
}

}  // namespace terrane::storage
