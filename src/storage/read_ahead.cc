#include "storage/read_ahead.h"

#include <array>
#include <atomic>
#include <thread>

#include "common/base/mutex.h"
#include "common/runtime/machine_cores.h"
#include "storage/database.h"
#include "storage/disk_watch.h"

namespace terrane::storage {
namespace {

constexpr size_t kBytesBeforeReadingAhead = size_t{2} << 20;
constexpr size_t kAheadBatchBytes = size_t{192} << 10;
constexpr size_t kLargeDocumentBytes = 1024;

std::atomic<unsigned> threads_reading_ahead = 0;

// Copies the documents of a cursor into a ring of batches. Nothing else may use the cursor while this object exists.
class BatchThread {
 public:
  struct Sizes {
    uint32_t shard_key;
    uint32_t id;
    uint32_t document;
  };
  struct alignas(64) Batch {  // each thread writes only its own cache lines
    std::string bytes;
    std::vector<Sizes> sizes;  // empty: the cursor has ended
  };

  explicit BatchThread(DocumentCursor* cursor) : thread_([this, cursor] { Run(*cursor); }) { ++threads_reading_ahead; }
  BatchThread(const BatchThread&) = delete;
  BatchThread& operator=(const BatchThread&) = delete;
  ~BatchThread() {
    {
      const MutexLock lock(mutex_);
      stop_ = true;
    }
    changed_.notify_one();
    thread_.join();
    --threads_reading_ahead;
  }

  // Valid until the next call.
  const Batch& Take() {
    MutexLock lock(mutex_);
    changed_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return filled_ > taken_; });
    if (filled_ - taken_ <= ring_.size() / 2) changed_.notify_one();
    return ring_[taken_++ % ring_.size()];
  }

 private:
  void Run(DocumentCursor& cursor) {
    StopCounting();
    for (size_t next = 0;; ++next) {
      Batch& batch = ring_[next % ring_.size()];
      if (batch.bytes.capacity() > 4 * kAheadBatchBytes) std::string().swap(batch.bytes);
      batch.bytes.clear();
      batch.sizes.clear();
      for (; cursor.Valid() && batch.bytes.size() < kAheadBatchBytes; cursor.Next()) {
        const std::string_view shard_key = cursor.shard_key(), id = cursor.id(), document = cursor.document();
        batch.bytes.append(shard_key).append(id).append(document);
        batch.sizes.push_back({static_cast<uint32_t>(shard_key.size()), static_cast<uint32_t>(id.size()),
                               static_cast<uint32_t>(document.size())});
      }
      MutexLock lock(mutex_);
      ++filled_;
      changed_.notify_one();
      if (batch.sizes.empty()) return;
      // The reader still uses the batch that it has taken last.
      changed_.wait(lock, [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
        return stop_ || filled_ - taken_ + 1 < ring_.size();
      });
      if (stop_) return;
    }
  }

  std::array<Batch, 6> ring_;
  Mutex mutex_;
  ConditionVariable changed_;
  size_t filled_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stop_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

class alignas(64) AheadCursor final : public DocumentCursor {
 public:
  explicit AheadCursor(std::unique_ptr<DocumentCursor> cursor) : cursor_(std::move(cursor)) { Show(); }

  bool Valid() const override { return valid_; }
  absl::Status status() const override { return thread_ != nullptr ? absl::OkStatus() : cursor_->status(); }
  std::string_view shard_key() const override { return shard_key_; }
  std::string_view id() const override { return id_; }
  std::string_view document() const override { return document_; }

  void Next() override {
    if (thread_ != nullptr) return ShowNextOfBatch();
    run_bytes_ += std::min(document_.size(), kAheadBatchBytes / 8);
    cursor_->Next();
    ++run_documents_;
    if (run_bytes_ < kBytesBeforeReadingAhead || !WantsThread()) return Show();
    thread_ = std::make_unique<BatchThread>(cursor_.get());
    ShowNextOfBatch();
  }
  void Seek(std::string_view shard_key, std::string_view id) override { Move(&DocumentCursor::Seek, shard_key, id); }
  void SeekAfter(std::string_view shard_key, std::string_view id) override {
    Move(&DocumentCursor::SeekAfter, shard_key, id);
  }

 private:
  void BeginRun() {
    run_bytes_ = run_documents_ = 0;
    file_reads_ = FileReadsOfThisThread();
  }

  // To copy a large document costs more than to find it in the cache.
  bool WantsThread() {
    static const unsigned most_threads = static_cast<unsigned>(CoresForThisProcess()) / 2;
    const bool gains = run_bytes_ < run_documents_ * kLargeDocumentBytes || FileReadsOfThisThread() != file_reads_;
    BeginRun();
    return gains && threads_reading_ahead < most_threads;
  }

  void Move(void (DocumentCursor::*seek)(std::string_view, std::string_view), std::string_view shard_key,
            std::string_view id) {
    const std::string kept_key(shard_key), kept_id(id);  // they may lie in a batch
    thread_.reset();
    sizes_ = {};
    BeginRun();
    (*cursor_.*seek)(kept_key, kept_id);
    Show();
  }

  void Show() {
    valid_ = cursor_->Valid();
    if (!valid_) return;
    shard_key_ = cursor_->shard_key();
    id_ = cursor_->id();
    document_ = cursor_->document();
    // The next document mostly follows in the same block. A wrong address does no harm.
    const uintptr_t end = reinterpret_cast<uintptr_t>(document_.data()) + document_.size();
    for (size_t at = 0; at < std::min(document_.size(), kLargeDocumentBytes); at += 64)
      __builtin_prefetch(reinterpret_cast<const char*>(end + at));
  }

  void ShowNextOfBatch() {
    if (sizes_.empty()) {
      const BatchThread::Batch& batch = thread_->Take();
      sizes_ = batch.sizes;
      bytes_ = batch.bytes;
    }
    valid_ = !sizes_.empty();
    if (!valid_) return thread_.reset();
    const auto take = [this](size_t size) { return std::exchange(bytes_, bytes_.substr(size)).substr(0, size); };
    shard_key_ = take(sizes_[0].shard_key);
    id_ = take(sizes_[0].id);
    document_ = take(sizes_[0].document);
    sizes_ = sizes_.subspan(1);
    // The next document is still in the cache of the other core.
    for (size_t at = 0; at < std::min<size_t>(bytes_.size(), 512); at += 64) __builtin_prefetch(&bytes_[at]);
  }

  const std::unique_ptr<DocumentCursor> cursor_;
  std::unique_ptr<BatchThread> thread_;
  size_t run_bytes_ = 0;
  size_t run_documents_ = 0;
  uint64_t file_reads_ = FileReadsOfThisThread();  // before the run
  std::span<const BatchThread::Sizes> sizes_;      // this one and the next: what is left of the batch
  std::string_view bytes_;
  bool valid_ = false;
  std::string_view shard_key_;
  std::string_view id_;
  std::string_view document_;
};

}  // namespace

std::unique_ptr<DocumentCursor> ReadAhead(std::unique_ptr<DocumentCursor> cursor) {
  return std::make_unique<AheadCursor>(std::move(cursor));
}

}  // namespace terrane::storage
