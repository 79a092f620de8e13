#include "shard/jobs/scrubber.h"

#include <pthread.h>

#include <algorithm>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/files_at_rest.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "migration/transfer/background.h"
#include "shard/jobs/chunk_check.h"
#include "shard/jobs/damage_recheck.h"
#include "shard/jobs/running_digests.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

constexpr std::string_view kCheckProgressFile = "check-progress";
constexpr std::chrono::seconds kBetweenSaves(10);
constexpr std::chrono::seconds kFirstRecheck(2);
constexpr std::chrono::milliseconds kScrubberLooks(250);  // whether the database was replaced
constexpr int64_t kCostOfAChunk = 64 << 10;               // besides its bytes
constexpr int kAttemptsForAChunk = 4;

absl::Status MismatchIn(const OwnedChunk& chunk) {
  return DataLoss("the documents of chunk ", ChunkText(chunk), " do not match their digest");
}

}  // namespace

Scrubber::Scrubber(const Core* core, Options options)
    : core_(*core), options_(std::move(options)), pace_(options_.settings), loop_([this] { Run(); }) {}

void Scrubber::Stop() {
  loop_.Stop();
}

v1::FileCheck Scrubber::Progress() const {
  const MutexLock lock(mutex_);
  return published_;
}

void Scrubber::CheckFirst(CopyId copy, const std::string& key) {
  const MutexLock lock(mutex_);
  if (suspected_.emplace(copy, key).second) suspects_.emplace(copy, key);
}

void Scrubber::Run() {
  pthread_setname_np(pthread_self(), "scrub");
  YieldToRequests();
  while (true) {
    tables_ = core_.store->Tables();
    CheckDatabase();
    awaits_repair_ = false;
    WaitUntil(MonotonicTime::max());
    if (loop_.stopping()) return;
    const MutexLock lock(mutex_);
    suspected_.clear();
  }
}

void Scrubber::CheckDatabase() {
  if (!progress_.ParseFromString(ReadWholeFile(tables_.directory() / kCheckProgressFile).value_or("")))
    progress_.Clear();
  Publish();
  v1::FileCheck& check = *progress_.mutable_check();
  MonotonicTime rest = options_.settings.FirstDelay();
  if (!progress_.in_round() && check.finished_ms() != 0)
    rest = pace_.RestLeft(check.bytes(), WallTime(check.finished_ms()), core_.clock->Wall());
  while (Rest(rest)) {
    if (!progress_.in_round()) BeginRound();
    if (!CheckFiles() || !CheckChunks()) break;
    progress_.set_in_round(false);
    check.set_checked_bytes(check.bytes());
    check.set_finished_ms(core_.clock->Wall().count());
    if (!progress_.found_damage()) check.clear_damage();
    Save();
    Publish();
    rest = pace_.RestAfter(check.bytes());
  }
  if (progress_.in_round()) Save();
}

bool Scrubber::Rest(MonotonicTime time) {
  const MonotonicTime end = Clock::System()->Now() + time;
  // If a damaged file is sound again, the next round begins early. It can then withdraw the report.
  MonotonicTime pause = kFirstRecheck;
  MonotonicTime recheck = Clock::System()->Now() + pause;
  while (Clock::System()->Now() < end) {
    if (Clock::System()->Now() > recheck) {
      if (FileDamageIsGone(tables_, progress_.check().damage(), [this](uint64_t) { return Continues(); })) break;
      pause = std::min<MonotonicTime>(2 * pause, std::chrono::hours(1));
      recheck = Clock::System()->Now() + pause;
    }
    if (!CheckSuspects() || !WaitUntil(std::min(end, Clock::System()->Now() + kScrubberLooks))) return false;
  }
  return true;
}

void Scrubber::BeginRound() {
  int64_t bytes = 0;
  for (const storage::LiveFile& file : tables_.List()) {
    bytes += static_cast<int64_t>(file.bytes);
    progress_.set_last_file(file.number);
  }
  // Only the store has the current digests.
  if (const auto ownership = LoadOwnership(*core_.store->View()); ownership.ok()) {
    for (const OwnedChunk* chunk : ownership->All()) {
      if (IsServed(*chunk)) bytes += kCostOfAChunk + chunk->digest.documents.bytes + chunk->digest.retries.bytes;
    }
  }
  progress_.set_in_round(true);
  progress_.set_found_damage(false);
  progress_.set_checked_file(0);
  progress_.set_copy_id(0);
  progress_.clear_key();
  progress_.mutable_check()->set_bytes(bytes);
  progress_.mutable_check()->set_checked_bytes(0);
  const MutexLock lock(mutex_);
  suspected_.clear();
}

bool Scrubber::CheckFiles() {
  std::set<uint64_t> missing;
  for (const storage::LiveFile& file : tables_.List()) {
    if (file.number <= progress_.checked_file() || file.number > progress_.last_file()) continue;
    const absl::Status status =
        tables_.Check(file, [this](uint64_t bytes) { return Pace(static_cast<int64_t>(bytes)); });
    if (absl::IsDataLoss(status)) {
      Found(status, /*repairable=*/true);
    } else if (absl::IsNotFound(status)) {
      missing.insert(file.number);
    } else if (!status.ok() && Continues()) {
      LogWarn("shard", "cannot check a file", {{"status", status}});
    }
    if (!CheckSuspects()) return false;
    progress_.set_checked_file(file.number);
  }
  // Compactions remove many files during a round, and a list takes long. So one list decides about all of them.
  for (const storage::LiveFile& file : tables_.List()) {
    if (missing.contains(file.number)) Found(DataLoss(file.path, " is missing"), /*repairable=*/true);
  }
  return Continues();
}

bool Scrubber::CheckChunks() {
  std::set<CopyId> copies;
  for (const auto ownership = core_.applier->View(); const OwnedChunk* chunk : ownership->All()) {
    if (chunk->copy.value() >= progress_.copy_id()) copies.insert(chunk->copy);
  }
  for (const CopyId copy : copies) {
    if (copy.value() != progress_.copy_id()) progress_.clear_key();
    progress_.set_copy_id(copy.value());
    while (true) {
      const std::optional<std::string> end = CheckNextChunk(copy, progress_.key());
      if (!CheckSuspects()) return false;
      if (!end) break;
      progress_.set_key(*end);
    }
  }
  return Continues();
}

bool Scrubber::CheckSuspects() {
  while (Continues()) {
    MutexLock lock(mutex_);
    if (suspects_.empty()) return true;
    const Place place = suspects_.extract(suspects_.begin()).value();
    lock.unlock();
    CheckNextChunk(place.first, place.second);
  }
  return false;
}

std::optional<std::string> Scrubber::CheckNextChunk(CopyId copy, const std::string& key) {
  for (int attempt = 1;; ++attempt) {
    const std::shared_ptr<const Ownership> ownership = core_.applier->View();
    const std::vector<const OwnedChunk*> chunks = ownership->OfCopy(copy);
    const auto next = std::ranges::find_if(chunks, [&](const OwnedChunk* chunk) {
      return IsServed(*chunk) && (!chunk->range.max || *chunk->range.max > key);
    });
    if (next == chunks.end() || !Pace(kCostOfAChunk)) return std::nullopt;
    const absl::Status status = Judge(**next, attempt);
    if (absl::IsDataLoss(status)) {
      Found(status, /*repairable=*/true);
    } else if (!status.ok() && Continues()) {
      if (attempt < kAttemptsForAChunk) continue;
      LogWarn("shard", "cannot check a chunk in this round", {{"chunk", ChunkText(**next)}, {"status", status}});
    }
    return (*next)->range.max;
  }
}

absl::Status Scrubber::Judge(const OwnedChunk& chunk, int attempt) {
  ChunkCheckOptions options;
  options.pace = std::bind_front(&Scrubber::Pace, this);
  options.part_bytes = std::min(options.part_bytes, options_.settings.bytes_per_second);
  options.view_lasts /= int64_t{attempt} * attempt;  // the oplog may have been too short
  TERRANE_ASSIGN_OR_RETURN(const ChunkDigest difference, CheckChunk(core_, chunk.copy, chunk.range, options));
  if (difference == ChunkDigest()) return absl::OkStatus();
  // Writes do not change the difference, and a repair copies the whole store. So it must be seen twice.
  TERRANE_ASSIGN_OR_RETURN(const ChunkDigest again, CheckChunk(core_, chunk.copy, chunk.range, options));
  if (again != difference) return Aborted("two scans disagree");
  // A bug would spoil all replicas alike. They must not all give up their data.
  TERRANE_ASSIGN_OR_RETURN(const bool repairable, IsSoundElsewhere(chunk));
  Found(MismatchIn(chunk), repairable);
  return absl::OkStatus();
}

absl::StatusOr<bool> Scrubber::IsSoundElsewhere(const OwnedChunk& chunk) {
  constexpr std::chrono::seconds kTimeForAnAudit(5);
  v1::AuditRequest request;
  request.set_copy_id(chunk.copy.value());
  *request.mutable_range() = ToProto(chunk.range);
  request.set_any_replica(true);
  request.set_min_position(core_.store->AppliedPosition().value());
  // Replicas that ask for the same chunk must not end each other's audits.
  request.set_run(UINT64_MAX);
  std::set<ReplicaId> unsound;
  while (WaitUntil(Clock::System()->Now() + kScrubberLooks)) {
    bool under_way = false;
    bool silent = false;
    for (const PeerReplica& peer : options_.peers->Others()) {
      if (!peer.voter || unsound.contains(peer.replica)) continue;
      const absl::StatusOr<v1::AuditResponse> audit = options_.peers->Audit(peer, request, kTimeForAnAudit);
      if (absl::IsNotFound(audit.status())) return audit.status();  // the chunk was split or moved
      if (audit.ok() && audit->under_way()) {
        under_way = true;
      } else if (audit.ok() && audit->detail().empty()) {
        return true;
      } else if (audit.ok() || absl::IsDataLoss(audit.status())) {
        unsound.insert(peer.replica);
      } else {
        silent = true;
      }
    }
    if (under_way) continue;
    if (!silent || !unsound.empty()) return false;
    Found(MismatchIn(chunk), /*repairable=*/false);  // until a voter answers
  }
  return absl::CancelledError("the check has ended");
}

void Scrubber::Found(const absl::Status& damage, bool repairable) {
  if (!Continues()) return;  // the damage may be that of a replaced database
  if (repairable && options_.on_damage(damage)) {
    LogError("shard", "the background check has found damage", {{"status", damage}});
    awaits_repair_ = true;
    return;
  }
  if (progress_.found_damage()) return;
  LogError("shard", "the background check has found damage that it cannot repair", {{"status", damage}});
  progress_.set_found_damage(true);
  progress_.mutable_check()->set_damage(
      StrCat(MessageOf(damage), ". No other replica is known to be sound: start the others, or restore a backup"));
  Save();
  Publish();
}

bool Scrubber::Continues() const {
  return !awaits_repair_ && tables_.IsSameDatabase(core_.store->Tables()) && !loop_.stopping();
}

bool Scrubber::WaitUntil(MonotonicTime time) {
  while (Continues()) {
    const MonotonicTime left = time - Clock::System()->Now();
    if (left <= MonotonicTime(0)) return true;
    loop_.Sleep(std::min<MonotonicTime>(left, kScrubberLooks));
  }
  return false;
}

bool Scrubber::Pace(int64_t bytes, bool may_wait) {
  const MonotonicTime now = Clock::System()->Now();
  v1::FileCheck& check = *progress_.mutable_check();
  check.set_checked_bytes(std::min(check.bytes(), check.checked_bytes() + bytes));
  Publish();
  if (now - saved_at_ > kBetweenSaves) Save();
  if (!may_wait) return Continues();
  return WaitUntil(limiter_.Take(bytes, static_cast<double>(options_.settings.bytes_per_second), now).end);
}

void Scrubber::Publish() {
  const MutexLock lock(mutex_);
  published_ = progress_.check();
}

void Scrubber::Save() {
  saved_at_ = Clock::System()->Now();
  if (FilesAreAtRest() || tables_.directory().empty() || !tables_.IsSameDatabase(core_.store->Tables())) return;
  // Without the file, the round only begins again.
  WriteFileAtomically(tables_.directory() / kCheckProgressFile, progress_.SerializeAsString()).IgnoreError();
}

}  // namespace terrane::shard
