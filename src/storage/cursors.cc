// Cursors: RocksDB iterators with bounds that split each key into its parts.
#include "common/status.h"
#include "storage/database.h"
#include "storage/failed_reads.h"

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
  const auto& parts() const { return *parts_; }
  std::string_view value() const { return iterator_->value(); }

 private:
  void Load() {
    parts_.reset();
    if (!bad_.ok() || !iterator_->Valid()) return;
    parts_ = parse(iterator_->key());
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
    SeekKey(DocumentKey(copy_, shard_key, id), /*after=*/false);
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

class IndexCursorImpl final : public ParsingCursor<IndexCursor, ParseIndexKey> {
 public:
  IndexCursorImpl(CopyId copy, uint32_t index, std::unique_ptr<RangeIterator> iterator,
                  std::shared_ptr<const void> keep)
      : ParsingCursor("indexes", std::move(iterator), std::move(keep)), copy_(copy), index_(index) {}
  std::string_view values() const override { return parts().values; }
  std::string_view shard_key() const override { return parts().shard_key; }
  std::string_view id() const override { return parts().id; }
  void SeekAfter(std::string_view values, std::string_view shard_key, std::string_view id) override {
    SeekKey(IndexKey(copy_, index_, values, shard_key, id), /*after=*/true);
  }

 private:
  const CopyId copy_;
  const uint32_t index_;
};

class OplogCursorImpl final : public ParsingCursor<OplogCursor, ParseOplogKey> {
 public:
  OplogCursorImpl(std::unique_ptr<RangeIterator> iterator, std::shared_ptr<const void> keep)
      : ParsingCursor("oplog", std::move(iterator), std::move(keep)) {}
  Position position() const override { return parts(); }
  std::string_view entry() const override { return value(); }
};

}  // namespace

template <typename Step>
void RangeIterator::Take(const Step& step) {
  if (FailedReads::During(step) && hidden_.ok()) hidden_ = CauseOfFailedRead();
}

RangeIterator::RangeIterator(const Database& database, Family family, RawRange range, rocksdb::ReadOptions options,
                             bool backward)
    : database_(database),
      family_(family),
      only_memory_(options.read_tier == rocksdb::kBlockCacheTier),
      range_(std::move(range)),
      lower_(ToSlice(range_.min)),
      options_(std::move(options)),
      backward_(backward) {
  options_.iterate_lower_bound = &lower_;
  if (range_.max) {
    upper_ = ToSlice(*range_.max);
    options_.iterate_upper_bound = &upper_;
  }
  options_.auto_prefix_mode = true;
  if (kIteratorsHideErrors && only_memory_) {
    // With that tier, a file that is not open leaves no trace. A deadline in the past also prevents all reads.
    options_.read_tier = rocksdb::kReadAllTier;
    options_.deadline = std::chrono::microseconds(1);
  }
  StopCounting();
  Take([this] { iterator_ = Begin(options_); });
}

std::unique_ptr<rocksdb::Iterator> RangeIterator::Begin(const rocksdb::ReadOptions& options) const {
  std::unique_ptr<rocksdb::Iterator> iterator(database_.db()->NewIterator(options, database_.handle(family_)));
  backward_ ? iterator->SeekToLast() : iterator->Seek(lower_);
  return iterator;
}

rocksdb::Status RangeIterator::CauseOfFailedRead() const {
  if (only_memory_) return rocksdb::Status::Incomplete();
  if (!iterator_->status().ok()) return iterator_->status();
  rocksdb::ReadOptions options = options_;
  options.ignore_range_deletions = true;  // such an iterator hides nothing
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> again = Begin(options);
  while (again->Valid()) backward_ ? again->Prev() : again->Next();
  return again->status().ok() ? rocksdb::Status::IOError("a read has failed, but a second one has not")
                              : again->status();
}

void RangeIterator::Next() {
  Take([this] { backward_ ? iterator_->Prev() : iterator_->Next(); });
}

void RangeIterator::Seek(std::string_view key) {
  Take([&] {
    backward_ ? iterator_->SeekForPrev(ToSlice(key)) : iterator_->Seek(key < range_.min ? lower_ : ToSlice(key));
  });
}

absl::Status RangeIterator::status() const {
  const rocksdb::Status status = hidden_.ok() ? iterator_->status() : hidden_;
  if (status.ok()) return absl::OkStatus();
  if (only_memory_) return Aborted("not in memory");
  return database_.fatal().ReadFailed(status, "reading the store");
}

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

std::unique_ptr<OplogCursor> MakeOplogCursor(std::unique_ptr<RangeIterator> iterator,
                                             std::shared_ptr<const void> keep) {
  return std::make_unique<OplogCursorImpl>(std::move(iterator), std::move(keep));
}

absl::StatusOr<std::vector<FoundRetry>> FindRetryIn(
    std::span<const CopyId> copies, std::string_view session, int64_t statement,
    const std::function<std::unique_ptr<RangeIterator>(RawRange)>& second,
    const std::function<absl::StatusOr<std::optional<std::string>>(const std::string&)>& record) {
  std::vector<FoundRetry> found;
  for (CopyId copy : copies) {
    std::unique_ptr<RangeIterator> iterator = second(RetrySecondRange(copy, session, statement));
    for (; iterator->Valid(); iterator->Next()) {
      std::optional<RetryKeyParts> parts = ParseRetrySecondKey(iterator->key());
      if (!parts) return BadKey("retries", iterator->key());
      if (parts->session != session || parts->statement != statement) continue;
      TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> bytes,
                               record(RetryKey(copy, parts->shard_key, parts->id, session, statement)));
      if (!bytes) return DataLoss("retries: the second index names a record that does not exist");
      found.push_back({copy, std::string(parts->shard_key), std::string(parts->id), *std::move(bytes)});
    }
    TERRANE_RETURN_IF_ERROR(iterator->status());
  }
  return found;
}

}  // namespace terrane::storage
