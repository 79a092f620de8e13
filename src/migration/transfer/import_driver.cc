#include "migration/transfer/import_driver.h"

#include <algorithm>
#include <future>
#include <utility>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"
#include "migration/transfer/import_mirror.h"
#include "migration/transfer/import_repair.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::chrono::milliseconds kFirstPause{20};
constexpr std::chrono::milliseconds kGreatestPause{1000};
// Each batch costs the target a sync. So it collects the source's changes for this time, unless a switch has begun.
constexpr std::chrono::milliseconds kBetweenBatches{40};
constexpr std::chrono::milliseconds kBetweenLateBatches{8};
constexpr std::chrono::milliseconds kBetweenStandbyBatches{200};
constexpr std::chrono::milliseconds kBetweenMirrors{100};

// The move of a whole shard leaves a standby for each chunk. Together they ask the new owners about 100 times a second.
std::chrono::milliseconds PauseOfStandby(const Ownership& ownership) {
  constexpr std::chrono::milliseconds kPauseForEachImport(10);
  constexpr std::chrono::milliseconds kLongestStandbyPause(5000);
  const auto imports = std::ranges::count(ownership.All(), ChunkState::kImporting, &OwnedChunk::state);
  return std::clamp(imports * kPauseForEachImport, kBetweenStandbyBatches, kLongestStandbyPause);
}

}  // namespace

ImportDriver::ImportDriver(ImportHost host, std::unique_ptr<ImportSource> source, CopyId copy, const MoveRef& move,
                           const Options& options, std::shared_ptr<std::atomic<int>> completing, v1::ImportStep step)
    : host_(std::move(host)),
      source_(std::move(source)),
      copy_(copy),
      options_(options),
      completing_(std::move(completing)),
      tail_(&host_, source_.get()),
      move_(move),
      step_(std::move(step)) {
  status_.set_pace(std::string(kFullPace));
  thread_ = std::thread([this] { Run(); });
}

ImportDriver::~ImportDriver() {
  BeginStop();
  thread_.join();
  // The verification ends, because its tasks are refused from now on.
  std::unique_ptr<VerifyRun> verify;
  {
    std::lock_guard lock(mutex_);
    verify = std::move(verify_);
  }
}

void ImportDriver::BeginStop() {
  std::lock_guard lock(mutex_);
  stopping_ = true;
  source_->Stop();
  if (pipeline_ != nullptr) pipeline_->Cancel();
  if (verify_ != nullptr) verify_->Cancel();
  changed_.notify_all();
}

bool ImportDriver::BeginStopOf(const MoveRef& move) {
  const MoveRef own = Move();
  if (own.id != move.id || own.attempt > move.attempt) return false;
  BeginStop();
  return true;
}

bool ImportDriver::ended() const {
  std::lock_guard lock(mutex_);
  return ended_;
}

MoveRef ImportDriver::Move() const {
  std::lock_guard lock(mutex_);
  return move_;
}

void ImportDriver::Renew(const MoveRef& move, std::vector<std::string> endpoints) {
  source_->SetEndpoints(std::move(endpoints));
  std::lock_guard lock(mutex_);
  if (move.attempt <= move_.attempt) return;
  move_ = move;
  changed_.notify_all();
}

void ImportDriver::Adjust(const v1::ImportStep& step) {
  std::lock_guard lock(mutex_);
  if (step_.pace().paused() != step.pace().paused() || step_.waits() != step.waits() ||
      step_.standby() != step.standby())
    changed_.notify_all();
  step_ = step;
}

v1::MovePace ImportDriver::Pace() const {
  std::lock_guard lock(mutex_);
  return step_.pace();
}

bool ImportDriver::Stopping() const {
  std::lock_guard lock(mutex_);
  return stopping_;
}

v1::ImportStatus ImportDriver::Status() const {
  v1::ImportStatus status;
  {
    std::lock_guard lock(mutex_);
    status = status_;
    status.set_bytes(unstored_bytes_);
  }
  const std::shared_ptr<const Ownership> ownership = host_.ownership();
  const OwnedChunk* const found = ownership->FindImport(copy_, Move().id);
  if (found == nullptr) return status;
  const OwnedChunk& chunk = *found;
  status.set_documents(chunk.digest.documents.count);
  status.set_bytes(chunk.digest.documents.bytes + chunk.digest.retries.bytes +
                   (chunk.import->Covers(chunk.range) ? 0 : status.bytes()));
  status.set_stored_cursor(chunk.import->Cursor().value());
  status.set_segments(static_cast<int64_t>(chunk.import->segments.size()));
  status.set_copied(chunk.import->Covers(chunk.range));
  status.set_cursor(std::max(status.cursor(), chunk.import->Cursor().value()));
  status.set_lag_entries(
      static_cast<int64_t>(status.source_applied() > status.cursor() ? status.source_applied() - status.cursor() : 0));
  return status;
}

v1::VerifyStatus ImportDriver::Verify(bool restart) {
  std::unique_ptr<VerifyRun> old;  // destroyed without the lock, which its tasks need
  std::lock_guard only_one(verify_start_);
  std::unique_lock lock(mutex_);
  const bool stale = verify_ != nullptr && (verify_->move() != move_ || (restart && verify_->Status().done()));
  if (stale) {
    old = std::move(verify_);
    lock.unlock();
    old.reset();
    lock.lock();
  }
  if (stopping_) {
    v1::VerifyStatus stopping;
    stopping.set_error("this replica no longer leads");
    return stopping;
  }
  if (verify_ == nullptr) {
    VerifyRun::Options options{
        .move = move_, .copy = copy_, .range_bytes = options_.verify_range_bytes, .pace = [this] { return Pace(); }};
    verify_ = std::make_unique<VerifyRun>(&host_, source_.get(), options,
                                          [this](auto run, auto done) { Post(std::move(run), std::move(done)); });
  }
  v1::VerifyStatus status = verify_->Status();
  const MigrationId move = move_.id;
  lock.unlock();
  if (!status.done() || !status.equal() || has_old_versions_ || !host_.lacks_old_versions) return status;
  const std::shared_ptr<const Ownership> ownership = host_.ownership();
  const OwnedChunk* const chunk = ownership->FindImport(copy_, move);
  has_old_versions_ = chunk == nullptr || !host_.lacks_old_versions(*chunk);
  status.set_done(has_old_versions_);
  return status;
}

absl::StatusOr<EntryResult> ImportDriver::Complete(const v1::CompleteStep& step, std::chrono::nanoseconds timeout) {
  struct Answer {
    std::promise<absl::StatusOr<EntryResult>> promise;
    absl::StatusOr<EntryResult> result = Unavailable("the import has not begun the step");
  };
  auto answer = std::make_shared<Answer>();
  std::future<absl::StatusOr<EntryResult>> future = answer->promise.get_future();
  Post(
      [answer, step](ImportTail& tail) {
        answer->result = tail.Complete(step);
        return answer->result.status();
      },
      [answer](absl::Status status) {
        if (!status.ok()) answer->result = std::move(status);
        answer->promise.set_value(std::move(answer->result));
      });
  ++*completing_;
  const std::future_status waited = future.wait_for(timeout);
  --*completing_;
  if (waited != std::future_status::ready) {
    return absl::DeadlineExceededError("the import did not reach the fence in time; it still may");
  }
  return future.get();
}

void ImportDriver::Post(std::function<absl::Status(ImportTail&)> run, std::function<void(absl::Status)> done) {
  {
    std::lock_guard lock(mutex_);
    if (!stopping_ && !ended_) {
      tasks_.push_back({std::move(run), std::move(done)});
      source_->Interrupt();
      changed_.notify_all();
      return;
    }
  }
  done(MakeStatus(absl::StatusCode::kCancelled, "the import has ended"));
}

void ImportDriver::SetError(const absl::Status& status) {
  status_.set_error(status.ok() ? "" : std::string(MessageOf(status)));
  status_.set_error_code(static_cast<int>(status.code()));
}

bool ImportDriver::Rest(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  // A rollback must not wait for the long pause of a standby.
  changed_.wait_for(lock, time, [this, standby = step_.standby()] {
    return stopping_ || !tasks_.empty() || standby != step_.standby();
  });
  return !stopping_;
}

bool ImportDriver::AwaitOther(const MoveRef& move) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return stopping_ || move_ != move || !tasks_.empty(); });
  return !stopping_;
}

bool ImportDriver::AwaitTurn() {
  std::unique_lock lock(mutex_);
  const auto may_follow = [this] { return stopping_ || !step_.waits() || !tasks_.empty(); };
  if (may_follow()) return false;
  changed_.wait(lock, may_follow);
  return true;
}

bool ImportDriver::RunTasks() {
  bool any = false;
  while (true) {
    Task task;
    {
      std::lock_guard lock(mutex_);
      if (tasks_.empty() || stopping_) return any;
      task = std::move(tasks_.front());
      tasks_.pop_front();
    }
    any = true;
    absl::Status status = task.run(tail_);
    if (!status.ok()) tail_valid_ = false;
    task.done(std::move(status));
    // The task may have changed the record, so the next one must begin with the new record.
    return any;
  }
}

void ImportDriver::FailTasks(const absl::Status& status) {
  std::deque<Task> tasks;
  {
    std::lock_guard lock(mutex_);
    tasks.swap(tasks_);
  }
  for (Task& task : tasks) task.done(status);
}

void ImportDriver::Run() {
  std::chrono::milliseconds pause = kFirstPause;
  while (Rest(std::chrono::milliseconds(0))) {
    const MoveRef move = Move();
    const absl::Status status = Step(move);
    // Ignore the result if the step belonged to an older attempt.
    const bool interrupted = status.code() == absl::StatusCode::kCancelled || Move() != move;
    {
      std::lock_guard lock(mutex_);
      if (!interrupted) SetError(status);
      status_.set_cursor(tail_.read_to().value());
      status_.set_source_applied(tail_.source_applied().value());
      status_.set_apply_entries_per_s(tail_.entries_per_s());
    }
    if (status.ok() || interrupted) {
      pause = kFirstPause;
      continue;
    }
    tail_valid_ = false;
    if (!Wanted(move).ok()) {
      // This attempt has ended, so there is nothing left to do for it.
      FailTasks(status);
      if (!AwaitOther(move)) break;
      pause = kFirstPause;
      continue;
    }
    LogWarn("import", "an import step failed and will be tried again",
            {{"copy", copy_}, {"migration", move.id}, {"status", status}});
    // Tell waiting callers now, not after the pause.
    FailTasks(status);
    if (!Rest(pause)) break;
    pause = std::min(2 * pause, kGreatestPause);
  }
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
  }
  FailTasks(MakeStatus(absl::StatusCode::kCancelled, "the import has ended"));
}

absl::Status ImportDriver::Wanted(const MoveRef& move) const {
  const std::shared_ptr<const Ownership> ownership = host_.ownership();
  if (ownership->IsDead(move)) {
    return rpc::WithReason(
        FailedPrecondition("attempt ", move.attempt.value(), " of move ", move.id.value(), " has ended"),
        v1::ErrorDetail::STALE_ATTEMPT);
  }
  if (ownership->FindImport(copy_, move.id) == nullptr)
    return NotFound("copy ", copy_.value(), " is not being imported");
  return absl::OkStatus();
}

absl::Status ImportDriver::Step(const MoveRef& move) {
  TERRANE_RETURN_IF_ERROR(Wanted(move));
  const std::shared_ptr<const Ownership> ownership = host_.ownership();
  const OwnedChunk* const found = ownership->FindImport(copy_, move.id);
  if (found == nullptr) return NotFound("copy ", copy_.value(), " is not being imported");
  const OwnedChunk& chunk = *found;
  if (chunk.state != ChunkState::kImporting) {
    // The copy is complete (K is applied), so there is nothing left to do.
    FailTasks(FailedPrecondition("copy ", copy_.value(), " is complete"));
    Rest(options_.poll_wait);
    return absl::OkStatus();
  }
  if (!chunk.import->Covers(chunk.range)) {
    FailTasks(Unavailable("copy ", copy_.value(), " is still being copied"));
    return Copy(chunk);
  }
  if (AwaitTurn()) return absl::OkStatus();
  if (host_.await_segments) TERRANE_RETURN_IF_ERROR(host_.await_segments(copy_));
  if (chunk.import->open_position.value() != 0) {
    tail_valid_ = false;
    return RepairRange(host_, source_.get(),
                       {.move = move,
                        .source_copy = chunk.import->source_copy,
                        .copy = copy_,
                        .range = chunk.import->open_range,
                        .min_position = std::max(chunk.import->Cursor(), chunk.import->open_position)});
  }
  if (!tail_valid_ || tail_move_ != move) {
    tail_.Refresh(chunk, move);
    tail_valid_ = true;
    tail_move_ = move;
  }
  if (RunTasks()) {
    tail_valid_ = false;
    return absl::OkStatus();
  }
  // The coordinator waits to hear the lag, so the first read waits for nothing.
  if (tail_.source_applied().value() == 0) return tail_.Poll(std::chrono::milliseconds(0));
  return Follow(chunk, move);
}

absl::Status ImportDriver::Follow(const OwnedChunk& chunk, const MoveRef& move) {
  std::unique_lock lock(mutex_);
  const bool standby = step_.standby();
  const bool mirrors = step_.mirror() && host_.replay;
  const bool lags = tail_.source_applied() > tail_.read_to();
  const bool governed = step_.pace().least_mb_per_s() > 0;
  // What the target collects now, it must apply while the fence holds the writes.
  const bool switch_is_near = !mirrors && verify_ != nullptr && verify_->Status().done();
  lock.unlock();
  if (mirrors) TERRANE_RETURN_IF_ERROR(Mirror(chunk, move));
  const std::chrono::milliseconds usual = switch_is_near ? kBetweenLateBatches : kBetweenBatches;
  if (!lags) Rest(standby ? PauseOfStandby(*host_.ownership()) : usual);
  if (lags && governed && tail_.pace().may_rest()) Rest(kBetweenLateBatches);
  {
    std::lock_guard again(mutex_);
    if (stopping_ || !tasks_.empty()) return MakeStatus(absl::StatusCode::kCancelled, "the import has another task");
  }
  TERRANE_RETURN_IF_ERROR(GiveWay());
  // A standby does not wait at the source, where each waiting call takes a thread.
  if (standby) return tail_.Compare();
  return tail_.Poll(mirrors ? kBetweenMirrors : options_.poll_wait);
}

absl::Status ImportDriver::Mirror(const OwnedChunk& chunk, const MoveRef& move) {
  if (Clock::System()->Now() < next_mirror_) return absl::OkStatus();
  std::unique_lock lock(mutex_);
  v1::MirrorFigures figures = status_.mirror();
  lock.unlock();
  TERRANE_RETURN_IF_ERROR(MirrorReads(host_, source_.get(), &tail_, chunk, move, &figures));
  next_mirror_ = Clock::System()->Now() + kBetweenMirrors;
  lock.lock();
  *status_.mutable_mirror() = figures;
  return absl::OkStatus();
}

absl::Status ImportDriver::GiveWay() {
  constexpr std::chrono::milliseconds kLook{5};
  auto switching = [this] {
    if (*completing_ > 0) return true;
    const std::shared_ptr<const Ownership> ownership = host_.ownership();
    for (const OwnedChunk* chunk : ownership->All()) {
      if (chunk->copy == copy_ && chunk->move.id == tail_move_.id) continue;
      if (ownership->IsDead(chunk->move))
        continue;  // the old chunks of a resharding stay fenced until they are dropped
      if (chunk->state == ChunkState::kWriteFenced || chunk->state == ChunkState::kReadFenced ||
          chunk->state == ChunkState::kComplete) {
        return true;
      }
    }
    return false;
  };
  const MonotonicTime deadline = Clock::System()->Now() + options_.give_way;
  while (switching() && Clock::System()->Now() < deadline) {
    // A switch ends with an entry of this shard's log, so wait for the next one.
    host_.store->WaitAppliedBeyond(host_.store->AppliedPosition(), kLook);
    std::lock_guard lock(mutex_);
    if (stopping_) return MakeStatus(absl::StatusCode::kCancelled, "the import is stopping");
    if (!tasks_.empty()) break;
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
