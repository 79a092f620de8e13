#include "raft/replication/log_loader.h"

#include <utility>

#include "common/base/status.h"

namespace terrane::replication {
namespace {

// A short log is not read again and again: so many pauses lie between two rounds.
constexpr int kPausesBetweenRounds = 15;

}  // namespace

absl::StatusOr<std::vector<raft::Entry>> ReadEntries(const LogFile& file, Position from, Position to) {
  const std::optional<LogPlace> place = file.Find(from);
  if (!place) return NotFound("the log does not have entry ", from.value());
  TERRANE_ASSIGN_OR_RETURN(std::vector<LogEntry> stored, file.Read(*place, from, to));
  if (stored.empty() || stored.front().position != from) {
    return DataLoss("log damaged: ", SegmentFileName(place->segment), " lacks entry ", from.value());
  }
  std::vector<raft::Entry> entries;
  entries.reserve(stored.size());
  for (LogEntry& entry : stored) {
    entries.push_back({entry.term, entry.position, static_cast<raft::EntryType>(entry.kind), std::move(entry.data)});
  }
  return entries;
}

void LogLoader::Start() {
  thread_ = std::thread([this] { Run(); });
}

void LogLoader::Push(const raft::Load& load) {
  {
    const MutexLock lock(mutex_);
    loads_.push_back(load);
  }
  wake_.notify_one();
}

void LogLoader::Stop() {
  {
    const MutexLock lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void LogLoader::Run() {
  auto next_check = std::chrono::steady_clock::now() + kPausesBetweenRounds * check_pause_;
  MutexLock lock(mutex_);
  while (true) {
    wake_.wait_until(lock, next_check,
                     [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return stop_ || !loads_.empty(); });
    if (stop_) return;
    const std::deque<raft::Load> loads = std::exchange(loads_, {});
    lock.unlock();
    for (const raft::Load& load : loads) Load(load);
    if (loads.empty()) {
      const int pauses = CheckNextSegment() ? 1 : kPausesBetweenRounds;
      next_check = std::chrono::steady_clock::now() + pauses * check_pause_;
    }
    lock.lock();
  }
}

void LogLoader::Load(const raft::Load& load) {
  absl::StatusOr<std::vector<raft::Entry>> entries = ReadEntries(file_, load.from, load.to);
  if (absl::IsDataLoss(entries.status())) {
    if (const std::optional<LogPlace> place = file_.Find(load.from)) callbacks_.damaged(*place, entries.status());
  }
  callbacks_.loaded(load, std::move(entries).value_or(std::vector<raft::Entry>()));
}

bool LogLoader::CheckNextSegment() {
  const std::optional<LogPlace> place = file_.SegmentAfter(checked_);
  checked_ = place ? place->segment : 0;
  if (!place) return false;
  const absl::Status read = file_.Read(*place, Position(), Position()).status();
  if (absl::IsDataLoss(read)) callbacks_.damaged(*place, read);
  return true;
}

}  // namespace terrane::replication
