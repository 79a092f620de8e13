#include "tools/importer/importer.h"

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "common/base/status.h"
#include "tools/importer/import_batch.h"
#include "tools/importer/key_order.h"

namespace terrane::tools {
namespace {

using formats::DocumentReader;
using formats::FoundDocument;

constexpr size_t kBatchesWaiting = 8;
// How many batches may be done while an earlier one is still running.
constexpr size_t kOutcomesWaiting = 64;

// The queue between the thread that reads and the threads that write.
class Pipeline {
  struct Outcome {
    int64_t last = 0;  // number of the batch's last document
    std::vector<RefusedDocument> refused;
  };

 public:
  Pipeline(client::Client& client, const DocumentReader& reader, const ImportOptions& options,
           const std::function<void(const RefusedDocument&)>& refused)
      : client_(client), reader_(reader), options_(options), refused_(refused) {
    done_.done = options.point.done;
    for (int i = 0; i < options.workers; ++i) workers_.emplace_back([this] { Work(); });
  }
  ~Pipeline() { (void)Finish(); }

  // Adds a batch. Blocks while too many are waiting. Returns false if a batch has failed; the new one is then dropped.
  bool Push(ImportBatch batch) {
    std::unique_lock lock(mutex_);
    room_.wait(lock, [this] {
      return !status_.ok() || (queue_.size() < kBatchesWaiting && outcomes_.size() < kOutcomesWaiting);
    });
    if (!status_.ok()) return false;
    batch.sequence = pushed_++;
    queue_.push_back(std::move(batch));
    work_.notify_one();
    return true;
  }

  ImportProgress Done() const {
    std::lock_guard lock(mutex_);
    return done_;
  }

  // Blocks until all batches are written, or one has failed.
  absl::Status Finish() {
    {
      std::lock_guard lock(mutex_);
      finished_ = true;
    }
    work_.notify_all();
    for (std::thread& worker : workers_) worker.join();
    workers_.clear();
    return status_;
  }

 private:
  void Work() {
    while (true) {
      std::unique_lock lock(mutex_);
      work_.wait(lock, [this] { return !queue_.empty() || finished_ || !status_.ok(); });
      if (!status_.ok() || queue_.empty()) return;
      const ImportBatch batch = std::move(queue_.front());
      queue_.pop_front();
      room_.notify_one();
      lock.unlock();
      absl::StatusOr<ImportBatchResult> result = WriteBatch(client_, reader_, options_, batch, order_);
      lock.lock();
      if (!result.ok()) {
        if (status_.ok()) status_ = result.status();
        room_.notify_all();
        work_.notify_all();
        return;
      }
      done_.documents += result->counts.documents;
      done_.bytes += result->counts.bytes;
      done_.unchanged += result->counts.unchanged;
      outcomes_[batch.sequence] = {batch.items.back().place.number, std::move(result->refused)};
      ReportInOrder();
    }
  }

  // Reports the results in the order of the file. If the import ends early, it does not report batches that come after
  // an unfinished one. The import that resumes it sends them again.
  void ReportInOrder() {
    while (!outcomes_.empty() && outcomes_.begin()->first == reported_) {
      const Outcome outcome = std::move(outcomes_.begin()->second);
      outcomes_.erase(outcomes_.begin());
      ++reported_;
      for (const RefusedDocument& document : outcome.refused) refused_(document);
      done_.refused += static_cast<int64_t>(outcome.refused.size());
      done_.done = outcome.last;
    }
    room_.notify_one();
  }

  client::Client& client_;
  const DocumentReader& reader_;
  const ImportOptions& options_;
  const std::function<void(const RefusedDocument&)>& refused_;
  mutable std::mutex mutex_;
  std::condition_variable work_, room_;
  std::deque<ImportBatch> queue_;
  bool finished_ = false;
  absl::Status status_;  // of the first batch that failed
  ImportProgress done_;
  int64_t pushed_ = 0;    // batches
  int64_t reported_ = 0;  // batches whose results were reported
  // Results of finished batches, by sequence number. They wait until the batch `reported_` is done.
  std::map<int64_t, Outcome> outcomes_;
  KeyOrder order_;
  std::vector<std::thread> workers_;
};

}  // namespace

absl::Status Import(client::Client& client, DocumentReader& reader, const ImportOptions& options,
                    const std::function<void(const ImportProgress&)>& progress,
                    const std::function<void(const RefusedDocument&)>& refused, ImportProgress* last) {
  Pipeline pipeline(client, reader, options, refused);
  absl::Status read;
  ImportBatch batch;
  bool open = true;
  int64_t found = 0;
  const auto push = [&] {
    open = pipeline.Push(std::exchange(batch, {}));
    progress(pipeline.Done());
  };
  while (open) {
    if (options.interrupted()) {
      read = absl::CancelledError("interrupted");
      break;
    }
    absl::StatusOr<std::optional<FoundDocument>> next = reader.Next();
    if (!next.ok()) {
      read = next.status();
      break;
    }
    if (!*next) {
      if (found < options.point.done) {
        read = InvalidArgument("there are only ", found, " documents, but the import that is resumed has read ",
                               options.point.done, ". Is this the same file?");
      }
      break;
    }
    found = (*next)->place.number;
    if (found <= options.point.done) continue;
    batch.Add(**next);
    if (static_cast<int64_t>(batch.items.size()) >= options.batch_documents ||
        static_cast<int64_t>(batch.texts.size()) >= options.batch_bytes) {
      push();
    }
  }
  if (open && !batch.items.empty() && !absl::IsCancelled(read)) push();
  const absl::Status written = pipeline.Finish();
  *last = pipeline.Done();
  return written.ok() ? read : written;
}

}  // namespace terrane::tools
