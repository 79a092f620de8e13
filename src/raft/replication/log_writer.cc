#include "raft/replication/log_writer.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"

namespace terrane::replication {
namespace {

uint64_t BytesOf(const PersistJob& job) {
  uint64_t bytes = 0;
  for (const raft::Entry& entry : job.entries) bytes += entry.data.size();
  return bytes;
}

}  // namespace

LogWriter::LogWriter(std::unique_ptr<LogFile> file, Clock* clock, uint64_t max_batch_bytes, Callbacks callbacks)
    : file_(std::move(file)), clock_(clock), max_batch_bytes_(max_batch_bytes), callbacks_(std::move(callbacks)) {
  NoteFile();
}

LogWriter::~LogWriter() {
  Stop();
}

void LogWriter::Start() {
  thread_ = std::thread([this] { Run(); });
}

void LogWriter::Stop() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) thread_.join();
  std::unique_lock lock(mutex_);
  std::deque<CutRequest> cuts = std::exchange(cuts_, {});
  lock.unlock();
  for (CutRequest& cut : cuts) cut.done(Unavailable("the log of this replica has stopped"));
}

void LogWriter::Push(PersistJob job) {
  queued_bytes_ += BytesOf(job);
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
  }
  wake_.notify_one();
}

void LogWriter::Cut(CutWish wish, std::function<void(absl::StatusOr<LogPoint>)> done) {
  {
    std::lock_guard lock(mutex_);
    cuts_.push_back({wish, std::move(done)});
  }
  wake_.notify_one();
}

void LogWriter::Probe() {
  if (FilesAreAtRest()) return;
  {
    std::lock_guard lock(mutex_);
    probe_ = true;
  }
  wake_.notify_one();
}

MonotonicTime LogWriter::Delay(MonotonicTime now) const {
  const MonotonicTime began = write_began();
  return std::max(MonotonicTime(last_sync_.load()), began.count() == 0 ? MonotonicTime(0) : now - began);
}

std::vector<PersistJob> LogWriter::TakeJobs() {
  std::vector<PersistJob> taken;
  uint64_t bytes = 0;
  while (!jobs_.empty()) {
    PersistJob& next = jobs_.front();
    if (!taken.empty() && (next.snapshot || next.truncate_to || bytes >= max_batch_bytes_)) break;
    bytes += BytesOf(next);
    taken.push_back(std::move(next));
    jobs_.pop_front();
  }
  return taken;
}

void LogWriter::Run() {
  pthread_setname_np(pthread_self(), "log-writer");
  std::unique_lock lock(mutex_);
  // Set if a write has ended since the last cut. A waiting cut then comes before further jobs. Otherwise it could wait
  // forever, because each write can cause the next job.
  bool cut_next = false;
  while (true) {
    const auto has_work = [this] { return stop_ || probe_ || !jobs_.empty() || !cuts_.empty(); };
    if (pause_ends_) wake_.wait_until(lock, *pause_ends_, has_work);
    if (pause_ends_ && !stop_ && std::chrono::steady_clock::now() >= *pause_ends_) {
      pause_ends_.reset();
      lock.unlock();
      callbacks_.pause_ended();
      lock.lock();
    }
    wake_.wait(lock, has_work);
    if (stop_) {
      // Add an empty batch, so that the batch before it can no longer be taken for an interrupted write. An error does
      // no harm.
      (void)file_->Append(LogBatch());
      return;
    }
    absl::Status status;
    if (std::exchange(probe_, false) && jobs_.empty() && cuts_.empty()) {
      lock.unlock();
      status = Append(LogBatch());
      NoteFile();
    } else if (!jobs_.empty() && !(cut_next && !cuts_.empty())) {
      std::vector<PersistJob> jobs = TakeJobs();
      lock.unlock();
      status = Write(std::move(jobs));
      cut_next = true;
    } else {
      cut_next = false;
      CutRequest cut = std::move(cuts_.front());
      cuts_.pop_front();
      lock.unlock();
      write_began_ = clock_->Now().count();
      absl::StatusOr<LogPoint> base = file_->Cut(cut.wish);
      write_began_ = 0;
      status = base.status();
      NoteFile();
      cut.done(std::move(base));
    }
    if (!status.ok()) {
      callbacks_.failed(std::move(status));
      return;
    }
    lock.lock();
  }
}

absl::Status LogWriter::Write(std::vector<PersistJob> jobs) {
  LogBatch batch;
  std::optional<std::string> configuration;
  std::vector<raft::Message> messages;
  bool any = false;
  for (PersistJob& job : jobs) {
    if (job.snapshot) {
      TERRANE_RETURN_IF_ERROR(callbacks_.install(*job.snapshot));
      TERRANE_RETURN_IF_ERROR(file_->Reset({job.snapshot->index, job.snapshot->term},
                                           raft::EncodeConfiguration(job.snapshot->configuration)));
      TERRANE_RETURN_IF_ERROR(callbacks_.installed(*job.snapshot));
    }
    if (job.truncate_to) batch.truncate_to = job.truncate_to;
    for (const raft::Entry& entry : job.entries) {
      batch.entries.push_back({entry.index, entry.term, static_cast<uint8_t>(entry.type), entry.data.view()});
    }
    if (job.hard_state) batch.hard_state = LogHardState{job.hard_state->term, ReplicaId(job.hard_state->vote.value())};
    if (job.configuration) configuration = std::move(job.configuration);
    any = any || job.truncate_to || !job.entries.empty() || job.hard_state;
    for (raft::Message& message : job.messages) messages.push_back(std::move(message));
  }
  if (any) {
    const size_t count = batch.entries.size();
    TERRANE_RETURN_IF_ERROR(Append(std::move(batch)));
    // Set this only now: if the batch began a new segment, the segment's header had to name the members before the
    // batch.
    if (configuration) file_->SetConfiguration(*std::move(configuration));
    entries_ += count;
    ++batches_;
  }
  NoteFile();
  callbacks_.synced(jobs.back().sequence, std::move(messages));
  for (const PersistJob& job : jobs) queued_bytes_ -= BytesOf(job);
  return absl::OkStatus();
}

absl::Status LogWriter::Append(LogBatch batch) {
  const MonotonicTime began = clock_->Now();
  write_began_ = began.count();
  TERRANE_RETURN_IF_ERROR(file_->Append(std::move(batch)));
  last_sync_ = (clock_->Now() - began).count();
  write_began_ = 0;
  return absl::OkStatus();
}

void LogWriter::NoteFile() {
  bytes_written_ = file_->bytes_written();
  file_bytes_ = file_->bytes();
  bytes_begun_ = file_->bytes_begun();
  segments_ = file_->segments();
}

}  // namespace terrane::replication
