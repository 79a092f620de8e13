#include "storage/read_view.h"

#include <array>

#include "common/base/status.h"
#include "storage/database.h"
#include "storage/disk_watch.h"
#include "storage/prefetch.h"
#include "storage/range_iterator.h"
#include "storage/read_ahead.h"
#include "storage/sampler.h"
#include "storage/views.h"

namespace terrane::storage {
namespace {

struct PinnedDocuments final : DocumentBatch {
  std::string_view at(size_t number) const override {
    return statuses[number].ok() ? values[number].ToStringView() : "";
  }

  std::array<rocksdb::PinnableSlice, kMost> values;
  std::array<rocksdb::Status, kMost> statuses;
};

class ReadViewImpl : public ReadView, public std::enable_shared_from_this<ReadViewImpl> {
 public:
  ReadViewImpl(std::shared_ptr<Database> database, CopyReferences references, Reach reach, bool has_snapshot)
      : references_(std::move(references)),
        database_(std::move(database)),
        documents_moment_(database_->gaps(Family::kDocuments)->Now()),
        indexes_moment_(database_->gaps(Family::kIndexes)->Now()),
        snapshot_(has_snapshot ? database_->db()->GetSnapshot() : nullptr),
        reach_(reach) {}
  ~ReadViewImpl() override {
    if (snapshot_ != nullptr) database_->db()->ReleaseSnapshot(snapshot_);
  }

  Reach reach() const override { return reach_; }

  Position AppliedPosition() const override {
    absl::StatusOr<uint64_t> applied = database_->GetNumber(kAppliedName, snapshot_);
    if (!applied.ok()) {
      database_->fatal().Report(applied.status());
      return Position(0);
    }
    return Position(*applied);
  }

  absl::StatusOr<std::optional<std::string>> GetDocument(CopyId copy, std::string_view shard_key,
                                                         std::string_view id) const override {
    Check(copy);
    return database_->Get(Family::kDocuments, DocumentKey(copy, shard_key, id), snapshot_, reach_);
  }

  std::unique_ptr<DocumentBatch> GetDocuments(CopyId copy, std::span<const DocumentName> documents) const override {
    Check(copy);
    Require(documents.size() <= DocumentBatch::kMost, "too many documents are read together");
    if (reach_ == Reach::kMemory) return nullptr;
    std::array<std::string, DocumentBatch::kMost> keys;
    std::array<rocksdb::Slice, DocumentBatch::kMost> slices;
    for (size_t i = 0; i < documents.size(); ++i)
      slices[i] = keys[i] = DocumentKey(copy, documents[i].shard_key, documents[i].id);
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_;
    options.value_size_soft_limit = 1 << 20;
    auto batch = std::make_unique<PinnedDocuments>();
    const uint64_t reads = FileReadsOfThisThread();
    StopCounting();
    database_->db()->MultiGet(options, database_->handle(Family::kDocuments), documents.size(), slices.data(),
                              batch->values.data(), batch->statuses.data());
    batch->has_waited = FileReadsOfThisThread() != reads && database_->IsDiskSlow();
    return batch;
  }

  bool WouldWaitFor(CopyId copy, std::string_view shard_key, std::string_view id,
                    std::string* document) const override {
    Check(copy);
    if (reach_ == Reach::kMemory || !database_->IsDiskSlow()) return false;
    auto cached = database_->Get(Family::kDocuments, DocumentKey(copy, shard_key, id), snapshot_, Reach::kMemory);
    if (cached.ok()) *document = std::move(*cached).value_or("");
    return !cached.ok();
  }

  absl::Status Prefetch(const PrefetchList& list) const override {
    if (reach_ == Reach::kMemory) return IsInMemory(*database_, list) ? absl::OkStatus() : Aborted("not in memory");
    storage::Prefetch(*database_, list, database_->query_readers());
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<bool>> HaveDocuments(CopyId copy, std::span<const DocumentName> documents) const override {
    Check(copy);
    if (documents.size() == 1) return ReadView::HaveDocuments(copy, documents);
    if (reach_ == Reach::kDisk && database_->IsDiskSlow()) {
      PrefetchList list;
      for (const DocumentName& document : documents) list.AddDocument(copy, document.shard_key, document.id);
      TERRANE_RETURN_IF_ERROR(Prefetch(list));
    }
    std::vector<std::string> keys;
    keys.reserve(documents.size());
    for (const DocumentName& document : documents) {
      keys.push_back(DocumentKey(copy, document.shard_key, document.id));
    }
    return database_->Have(Family::kDocuments, keys, snapshot_, reach_);
  }

  absl::StatusOr<std::optional<std::string>> GetRetry(CopyId copy, std::string_view shard_key, std::string_view id,
                                                      std::string_view session, int64_t statement) const override {
    CheckRetries(copy);
    return database_->Get(Family::kRetries, RetryKey(copy, shard_key, id, session, statement), snapshot_, reach_);
  }

  absl::StatusOr<std::vector<bool>> HaveRetries(CopyId copy, std::span<const DocumentName> documents,
                                                std::string_view session,
                                                std::span<const int64_t> statements) const override {
    Check(copy);
    if (documents.size() == 1) return ReadView::HaveRetries(copy, documents, session, statements);
    std::vector<std::string> keys;
    keys.reserve(documents.size());
    for (size_t i = 0; i < documents.size(); ++i)
      keys.push_back(RetryKey(copy, documents[i].shard_key, documents[i].id, session, statements[i]));
    return database_->Have(Family::kRetries, keys, snapshot_, reach_);
  }

  absl::StatusOr<std::vector<FoundRetry>> FindRetry(std::span<const CopyId> copies, std::string_view session,
                                                    int64_t statement) const override {
    std::vector<FoundRetry> found;
    for (const CopyId copy : copies) {
      const std::unique_ptr<RetryCursor> retry = RetriesOf(copy, session, statement, KeyRange());
      for (; retry->Valid(); retry->Next()) {
        found.push_back(
            {copy, std::string(retry->shard_key()), std::string(retry->id()), std::string(retry->record())});
      }
      TERRANE_RETURN_IF_ERROR(retry->status());
    }
    return found;
  }

  absl::StatusOr<std::optional<std::string>> GetState(std::string_view name) const override {
    return database_->Get(Family::kState, name, snapshot_, reach_);
  }

  std::unique_ptr<DocumentCursor> Documents(CopyId copy, const KeyRange& range, bool for_scan) const override {
    Check(copy);
    return MakeDocumentCursor(copy, Iterate(Family::kDocuments, DocumentRange(copy, range), for_scan),
                              shared_from_this());
  }

  std::unique_ptr<DocumentCursor> DocumentsForQuery(CopyId copy, const KeyRange& range) const override {
    Check(copy);
    std::unique_ptr<RangeIterator> iterator = Iterate(Family::kDocuments, DocumentRange(copy, range), false);
    iterator->SpareCacheIfLarge();
    std::unique_ptr<DocumentCursor> cursor = MakeDocumentCursor(copy, std::move(iterator), shared_from_this());
    return reach_ == Reach::kDisk ? ReadAhead(std::move(cursor)) : std::move(cursor);
  }

  std::unique_ptr<DocumentCursor> DocumentsBackward(CopyId copy, const KeyRange& range) const override {
    Check(copy);
    return MakeDocumentCursor(copy, Iterate(Family::kDocuments, DocumentRange(copy, range), false, /*backward=*/true),
                              shared_from_this());
  }

  std::unique_ptr<RetryCursor> Retries(CopyId copy, const KeyRange& range) const override {
    CheckRetries(copy);
    return MakeRetryCursor(Iterate(Family::kRetries, RetryRange(copy, range), false), shared_from_this());
  }

  std::unique_ptr<RetryCursor> RetriesOf(CopyId copy, std::string_view session, int64_t statement,
                                         const KeyRange& range) const override {
    CheckRetries(copy);
    return MakeStatementCursor(session,
                               Iterate(Family::kRetries, RetrySecondRange(copy, session, statement, range), false),
                               shared_from_this());
  }

  std::unique_ptr<IndexCursor> IndexEntries(CopyId copy, uint32_t index, const KeyRange& values,
                                            bool backward) const override {
    Check(copy);
    return MakeIndexCursor(copy, index, Iterate(Family::kIndexes, IndexRange(copy, index, values), false, backward),
                           shared_from_this());
  }

  std::unique_ptr<IndexCursor> ScanIndex(CopyId copy, uint32_t index) const override {
    Check(copy);
    return MakeIndexCursor(copy, index, Iterate(Family::kIndexes, IndexRange(copy, index, KeyRange()), true),
                           shared_from_this());
  }

  absl::StatusOr<std::vector<std::string>> Sample(CopyId copy, const KeyRange& range,
                                                  const SampleWish& wish) const override {
    Check(copy);
    if (!IsWorthSampling(wish)) return std::vector<std::string>();
    if (reach_ == Reach::kMemory) return Aborted("a sample takes longer");
    return SampleRange(*database_, DocumentRange(copy, range), wish, [this](RawRange part, bool backward) {
      return Iterate(Family::kDocuments, std::move(part), false, backward);
    });
  }

  Position FirstOplogPosition() const override {
    return Position(std::max<uint64_t>(1, database_->oplog_first.load()));
  }

  absl::StatusOr<std::optional<std::string>> GetOplog(Position position) const override {
    absl::StatusOr<std::optional<std::string>> entry = database_->Get(Family::kOplog, OplogKey(position), snapshot_);
    TERRANE_RETURN_IF_ERROR(database_->CheckOplogKeeps(position));
    if (!entry.ok() || !*entry || !IsOplogPatch(**entry)) return entry;
    return ExpandOplogPatch(*database_, snapshot_, position, **entry);
  }

  absl::StatusOr<std::unique_ptr<OplogCursor>> Oplog(Position from) const override {
    std::unique_ptr<OplogCursor> cursor =
        MakeOplogCursor(database_.get(), snapshot_,
                        Iterate(Family::kOplog, RawRange{OplogKey(from), std::nullopt}, true), shared_from_this());
    // Check this after creating the iterator. Trimming the oplog deletes files although a snapshot needs them, but not
    // while an iterator does.
    TERRANE_RETURN_IF_ERROR(database_->CheckOplogKeeps(from));
    return cursor;
  }

 private:
  void Check(CopyId copy) const { Require(references_.Holds(copy), "a copy is read without a reference"); }
  void CheckRetries(CopyId copy) const {
    Require(references_.MayReadRetries(copy), "a copy is read without a reference");
  }

  std::unique_ptr<RangeIterator> Iterate(Family family, RawRange range, bool for_scan, bool backward = false) const {
    Require(snapshot_ != nullptr, "a view for one read opens a cursor");
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_;
    if (reach_ == Reach::kMemory) options.read_tier = rocksdb::kBlockCacheTier;
    if (for_scan) BypassCache(&options);
    // Moves and digests read what is stored, whatever is remembered about it.
    std::optional<Gaps::Moment> moment;
    if (family == Family::kDocuments && !for_scan) moment = documents_moment_;
    if (family == Family::kIndexes && !for_scan) moment = indexes_moment_;
    return std::make_unique<RangeIterator>(*database_, family, std::move(range), options, backward, moment);
  }

  CopyReferences references_;
  std::shared_ptr<Database> database_;
  const Gaps::Moment documents_moment_;  // this field and the next: taken before the snapshot
  const Gaps::Moment indexes_moment_;
  const rocksdb::Snapshot* snapshot_;
  const Reach reach_;
};

constexpr uint64_t kPaceBytes = 4 << 20;

}  // namespace

absl::StatusOr<std::vector<bool>> ReadView::HaveDocuments(CopyId copy, std::span<const DocumentName> documents) const {
  std::vector<bool> have;
  have.reserve(documents.size());
  for (const DocumentName& document : documents) {
    TERRANE_ASSIGN_OR_RETURN(const auto found, GetDocument(copy, document.shard_key, document.id));
    have.push_back(found.has_value());
  }
  return have;
}

absl::StatusOr<std::vector<bool>> ReadView::HaveRetries(CopyId copy, std::span<const DocumentName> documents,
                                                        std::string_view session,
                                                        std::span<const int64_t> statements) const {
  std::vector<bool> have;
  have.reserve(documents.size());
  for (size_t i = 0; i < documents.size(); ++i) {
    TERRANE_ASSIGN_OR_RETURN(const auto found,
                             GetRetry(copy, documents[i].shard_key, documents[i].id, session, statements[i]));
    have.push_back(found.has_value());
  }
  return have;
}

std::shared_ptr<const ReadView> MakeReadView(std::shared_ptr<Database> database, CopyReferences references, Reach reach,
                                             bool has_snapshot) {
  return std::make_shared<ReadViewImpl>(std::move(database), std::move(references), reach, has_snapshot);
}

absl::StatusOr<ChunkDigest> ScanDigest(const ReadView& view, CopyId copy, const KeyRange& range,
                                       const std::function<absl::Status(uint64_t)>& pace) {
  ChunkDigest digest;
  uint64_t unpaced = 0;
  auto scanned = [&](size_t bytes) -> absl::Status {
    unpaced += bytes;
    if (!pace || unpaced < kPaceBytes) return absl::OkStatus();
    return pace(std::exchange(unpaced, 0));
  };
  std::unique_ptr<DocumentCursor> documents = view.Documents(copy, range, true);
  for (; documents->Valid(); documents->Next()) {
    digest.AddDocument(documents->shard_key(), documents->id(), documents->document());
    TERRANE_RETURN_IF_ERROR(scanned(documents->document().size()));
  }
  TERRANE_RETURN_IF_ERROR(documents->status());
  std::unique_ptr<RetryCursor> retries = view.Retries(copy, range);
  for (; retries->Valid(); retries->Next()) {
    digest.AddRetry(retries->shard_key(), retries->id(), retries->record());
    TERRANE_RETURN_IF_ERROR(scanned(retries->record().size()));
  }
  TERRANE_RETURN_IF_ERROR(retries->status());
  if (pace && unpaced > 0) TERRANE_RETURN_IF_ERROR(pace(unpaced));
  return digest;
}

}  // namespace terrane::storage
