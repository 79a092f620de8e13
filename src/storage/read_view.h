// A consistent view of a store at one applied position. All reads, scans, exports and verifications use one.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "storage/prefetch_list.h"

namespace terrane::storage {

class CopyReferenceTable;

// What a view may read. With kMemory, single reads return kAborted if they would need the disk, and cursors end with it.
// So a thread that must not block can use them. Cursors also end with it among thousands of deleted keys.
enum class Reach { kDisk, kMemory };

// No chunk has this copy. Its retry records belong to the whole shard, and every view may read them.
inline constexpr CopyId kCopyOfShard(0);

// Prevents copies from being dropped while this object exists. A read takes it before it checks the ownership.
// Otherwise the copy could be dropped while the read is paused, and documents would seem to be missing (trap T34).
// Movable. Use it from one thread at a time.
class CopyReferences {
 public:
  CopyReferences() = default;
  CopyReferences(CopyReferences&& other) noexcept;
  CopyReferences& operator=(CopyReferences&& other) noexcept;
  ~CopyReferences();

  // Holds no copy, but lets a view read the retry records of any. Those of a copy that is dropped meanwhile may be missing.
  static CopyReferences ForRetries();

  bool Holds(CopyId copy) const;
  bool MayReadRetries(CopyId copy) const { return for_retries_ || copy == kCopyOfShard || Holds(copy); }

 private:
  friend class CopyReferenceTable;
  CopyReferences(std::shared_ptr<CopyReferenceTable> table, size_t stripe, std::span<const CopyId> copies);
  void Release();

  std::shared_ptr<CopyReferenceTable> table_;
  size_t stripe_ = 0;
  std::vector<CopyId> copies_;
  bool for_retries_ = false;
};

// Cursors. Each keeps its ReadView alive and is used by one thread at a time. The strings that it returns are valid
// until it moves. When Valid() returns false, check status(): kDataLoss names a damaged file.

// Documents, ordered by shard key and id. A backward cursor has the reverse order, also for Seek and SeekAfter.
class DocumentCursor {
 public:
  virtual ~DocumentCursor() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  virtual absl::Status status() const = 0;
  virtual std::string_view shard_key() const = 0;
  virtual std::string_view id() const = 0;
  virtual std::string_view document() const = 0;
  // Move to the first document at or after (shard_key, id), or after it, within the cursor's range. For a forward Seek,
  // `id` may be the beginning of an encoding.
  virtual void Seek(std::string_view shard_key, std::string_view id) = 0;
  virtual void SeekAfter(std::string_view shard_key, std::string_view id) = 0;
};

// Entries of an index, ordered by values, shard key and id; a backward cursor has the reverse order.
class IndexCursor {
 public:
  virtual ~IndexCursor() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  virtual absl::Status status() const = 0;
  virtual std::string_view values() const = 0;
  virtual std::string_view shard_key() const = 0;
  virtual std::string_view id() const = 0;
  // Moves to the first entry at or after this bound; backward, to the last one before it. `values` may be the beginning of
  // an encoding if `shard_key` is empty.
  virtual void Seek(std::string_view values, std::string_view shard_key) = 0;
  // Moves to the first entry after this place, within the cursor's range. There need not be an entry at the place.
  virtual void SeekAfter(std::string_view values, std::string_view shard_key, std::string_view id) = 0;
};

// Retry records, ordered by shard key, id, session and statement.
class RetryCursor {
 public:
  virtual ~RetryCursor() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  virtual absl::Status status() const = 0;
  virtual std::string_view shard_key() const = 0;
  virtual std::string_view id() const = 0;
  virtual std::string_view session() const = 0;
  virtual int64_t statement() const = 0;
  virtual std::string_view record() const = 0;  // serialized RetryRecord
};

// Oplog entries, ordered by position. Positions without an entry changed no document.
class OplogCursor {
 public:
  virtual ~OplogCursor() = default;
  virtual bool Valid() const = 0;
  virtual void Next() = 0;
  virtual absl::Status status() const = 0;
  virtual Position position() const = 0;
  virtual std::string_view entry() const = 0;  // serialized OplogEntry
};

// Documents that were read together. They stay in the cache meanwhile, so none is copied. The view must outlive this object.
class DocumentBatch {
 public:
  static constexpr size_t kMost = 32;
  virtual ~DocumentBatch() = default;
  // Empty: only GetDocument tells whether it is missing, or cannot be read.
  virtual std::string_view at(size_t number) const = 0;

  bool has_waited = false;  // for a slow disk, one block after the other
};

// A retry record and the document to which it belongs.
struct FoundRetry {
  CopyId copy;
  std::string shard_key;
  std::string id;
  std::string record;
};

struct SampleWish {
  int64_t size = 0;
  uint64_t seed = 0;
  int64_t documents = 0;  // this field and the next: of the whole range
  int64_t bytes = 0;
};

// Thread-safe, but its cursors are not. Cheap to create. While it exists, the space of overwritten data is not freed,
// so long work should take a new view now and then. Reading a copy that it has no reference for ends the process
// (CHECK).
class ReadView {
 public:
  virtual ~ReadView() = default;

  virtual Reach reach() const { return Reach::kDisk; }

  // The view contains everything up to this position, and nothing after it.
  virtual Position AppliedPosition() const = 0;

  // Which of the documents exist, in their order. For many documents this costs much less than to get each one, above all
  // if they are sorted.
  struct DocumentName {
    std::string_view shard_key;
    std::string_view id;
  };
  virtual absl::StatusOr<std::vector<bool>> HaveDocuments(CopyId copy, std::span<const DocumentName> documents) const;
  // The same for their retry records. Each document has its own statement.
  virtual absl::StatusOr<std::vector<bool>> HaveRetries(CopyId copy, std::span<const DocumentName> documents,
                                                        std::string_view session,
                                                        std::span<const int64_t> statements) const;
  virtual absl::StatusOr<std::optional<std::string>> GetDocument(CopyId copy, std::string_view shard_key,
                                                                 std::string_view id) const = 0;
  // For documents in key order, this costs two thirds of getting each one. Null: get each one.
  virtual std::unique_ptr<DocumentBatch> GetDocuments(CopyId /*copy*/,
                                                      std::span<const DocumentName> /*documents*/) const {
    return nullptr;
  }
  // Whether the disk is slow, and GetDocument would wait for it. Then it is worth a Prefetch of the next documents. If it
  // has read the document to find that out, it sets `document`.
  virtual bool WouldWaitFor(CopyId /*copy*/, std::string_view /*shard_key*/, std::string_view /*id*/,
                            std::string* /*document*/) const {
    return false;
  }
  // Brings these reads into the cache, side by side. With Reach::kMemory, kAborted: one of them needs the disk.
  virtual absl::Status Prefetch(const PrefetchList& /*list*/) const { return absl::OkStatus(); }
  // Returns the serialized RetryRecord.
  virtual absl::StatusOr<std::optional<std::string>> GetRetry(CopyId copy, std::string_view shard_key,
                                                              std::string_view id, std::string_view session,
                                                              int64_t statement) const = 0;
  // All records of a write in the given copies, whatever document they belong to.
  virtual absl::StatusOr<std::vector<FoundRetry>> FindRetry(std::span<const CopyId> copies, std::string_view session,
                                                            int64_t statement) const = 0;
  virtual absl::StatusOr<std::optional<std::string>> GetState(std::string_view name) const = 0;

  // The cursor is at the first record of the range; never null. `for_scan`: reads ahead and does not fill the cache.
  virtual std::unique_ptr<DocumentCursor> Documents(CopyId copy, const KeyRange& range,
                                                    bool for_scan = false) const = 0;
  // The same for a range of any length. It fills the cache, unless the range turns out to be too large for it.
  virtual std::unique_ptr<DocumentCursor> DocumentsForQuery(CopyId copy, const KeyRange& range) const {
    return Documents(copy, range);
  }
  // The same from the last one to the first.
  virtual std::unique_ptr<DocumentCursor> DocumentsBackward(CopyId copy, const KeyRange& range) const = 0;
  virtual std::unique_ptr<RetryCursor> Retries(CopyId copy, const KeyRange& range) const = 0;
  // Those of one statement, without reading the others. Like FindRetry, it may miss records without `by_statement`.
  virtual std::unique_ptr<RetryCursor> RetriesOf(CopyId copy, std::string_view session, int64_t statement,
                                                 const KeyRange& range) const = 0;
  // The entries whose values lie in the range.
  virtual std::unique_ptr<IndexCursor> IndexEntries(CopyId copy, uint32_t index, const KeyRange& values,
                                                    bool backward = false) const = 0;
  // All entries. It reads ahead, and does not fill the cache.
  virtual std::unique_ptr<IndexCursor> ScanIndex(CopyId copy, uint32_t index) const {
    return IndexEntries(copy, index, KeyRange());
  }

  // Different documents of the range in random order, each with about the same chance. None: scan the range instead.
  virtual absl::StatusOr<std::vector<std::string>> Sample(CopyId, const KeyRange&, const SampleWish&) const {
    return std::vector<std::string>();
  }

  // The first position that this replica still keeps. Reading an earlier one returns kOutOfRange, which names it.
  virtual Position FirstOplogPosition() const = 0;
  virtual absl::StatusOr<std::optional<std::string>> GetOplog(Position position) const = 0;
  virtual absl::StatusOr<std::unique_ptr<OplogCursor>> Oplog(Position from) const = 0;
};

}  // namespace terrane::storage
