#include "shard/jobs/retention.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/strings.h"
#include "common/limits/feature_level.h"
#include "common/runtime/logging.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/retry_buckets.h"
#include "migration/ownership/session_marks.h"
#include "migration/ownership/state_records.h"
#include "shard/oplog_times.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::seconds kEntryTimeout(10);
constexpr std::chrono::milliseconds kBetweenQuestionsForOutcome(60'000);
// A chunk's records are read this often in their lifetime. So they live up to a quarter longer.
constexpr int kRoundsInALifetime = 4;
// A thread of each replica reads so many records at once.
constexpr size_t kRecordsInABucket = 2048;
// An entry that names retry records ends with either of these.
constexpr int kRemovedPerEntry = 1000;
constexpr size_t kRemovedBytes = 4 << 20;
constexpr std::chrono::milliseconds kShortestEndingPause(2000);
constexpr int64_t kMostReadsForAnEndedRecord = 8;

// The published digest of a chunk is old.
int64_t RetriesIn(const storage::ReadView& view, const OwnedChunk& chunk) {
  const auto record = view.GetState(ProgressRecord(chunk.copy, chunk.range.min)).value_or(std::nullopt);
  v1::ChunkProgress progress;
  return record && progress.ParseFromString(*record) ? progress.digest().retries().count() : chunk.digest.retries.count;
}

// Finds the records that their sessions have ended, and names those sessions in the next entry.
class EndedRecords {
 public:
  // Without `sessions`, it finds none.
  EndedRecords(OpenSessions* sessions, const storage::ReadView* view) : sessions_(sessions), view_(*view) {}

  bool Add(const v1::RetryRecord& record, v1::ExpireRetries* entry) {
    if (sessions_ == nullptr || !MayEndEarly(record)) return false;
    const std::string& session = record.id().session();
    const auto [known, is_new] = known_.try_emplace(session);
    Session& open = known->second;
    if (is_new) {
      const int64_t marked = MarkOf(view_, session).value_or(v1::SessionMark()).first_open();
      open.first = std::max(marked, sessions_->FirstOpen(session));
    }
    if (record.id().statement() >= open.first) return false;
    if (open.place >= entry->first_open_size() || entry->first_open(open.place).session() != session) {
      open.place = entry->first_open_size();
      v1::RetryId& id = *entry->add_first_open();
      id.set_session(session);
      id.set_statement(open.first);
    }
    return true;
  }

 private:
  struct Session {
    int64_t first = 0;
    int place = 0;  // in the last entry that has named it
  };

  OpenSessions* const sessions_;
  const storage::ReadView& view_;
  absl::flat_hash_map<std::string, Session> known_;
};

}  // namespace

std::string PlaceOfRetry(const storage::RetryCursor& cursor) {
  std::string place = StrCat(cursor.shard_key(), cursor.id(), cursor.session());
  for (int shift = 56; shift >= 0; shift -= 8) {
    place.push_back(static_cast<char>(static_cast<uint64_t>(cursor.statement()) >> shift));
  }
  return place;
}

void Retention::TrimOplog() {
  constexpr std::chrono::seconds kKeptOnAFullDisk(10);
  constexpr uint64_t kLeastOplogToTrim = 1 << 20;
  const Position first = core_->store->FirstOplogPosition();
  const Position applied = core_->store->AppliedPosition();
  const bool idle = std::exchange(applied_, applied) == applied;
  // The last old entry stays. It tells change streams that no change after it is missing.
  const auto last_before = [&](WallTime time) {
    const WallTime old = std::max(time, WallTime(0));
    return Position(PositionOfTime(*core_->store->View(), HybridSpan(old)).value_or(first).value() - 1);
  };
  const uint64_t bytes = core_->store->Statistics().oplog_bytes;
  const auto after_removing = [&](uint64_t excess) {
    if (applied <= first || bytes == 0) return first;
    const double share = static_cast<double>(std::min(excess, bytes)) / static_cast<double>(bytes);
    return Position(first.value() +
                    static_cast<uint64_t>(static_cast<double>(applied.value() - first.value()) * share));
  };
  Position keep = after_removing(bytes - std::min(bytes, options_.oplog_bytes));
  if (!options_.clock_is_sure || options_.clock_is_sure()) {
    const WallTime now = oplog_time_.At(core_->clock->Now(), core_->clock->Wall(), core_->proposer->LogWall());
    keep = std::max(keep, last_before(now - options_.oplog_age));
  }
  const storage::DiskUsage disk = core_->store->Disk().value_or(storage::DiskUsage());
  if (const WallTime archived = options_.archived_until ? options_.archived_until() : WallTime(0);
      archived > WallTime(0) && keep > first) {
    const uint64_t usable = disk.free_bytes - std::min(disk.free_bytes, disk.reserve_bytes) + bytes;
    const uint64_t room = std::min(disk.total_bytes / 5, usable / 2);
    keep = std::min(keep, std::max(last_before(archived), after_removing(bytes - std::min(bytes, room))));
  }
  if (disk.IsFull()) {
    const uint64_t missing = disk.reserve_bytes + disk.reserve_bytes / 2 - disk.free_bytes;
    const WallTime now = std::max(core_->clock->Wall(), core_->proposer->LogWall());
    keep = std::max(keep, std::min(after_removing(missing), last_before(now - kKeptOnAFullDisk)));
  }
  const uint64_t positions = keep.value() - first.value();
  // An oplog may have few but large entries, so the size counts too.
  const double share = static_cast<double>(positions) / static_cast<double>(applied.value() - first.value() + 1);
  const bool enough =
      positions >= options_.trim_at_least || static_cast<double>(bytes) * share >= options_.trim_at_least_bytes;
  if (positions > 0 && (enough || ((idle || disk.IsFull()) && bytes >= kLeastOplogToTrim)))
    core_->applier->AllowOplogTrim(keep);
  // The store reports a failed write itself.
  if (idle || disk.IsFull()) core_->applier->TrimOplogIfIdle().IgnoreError();
}

bool Retention::HasMoreToExpire() const {
  return std::any_of(walks_.begin(), walks_.end(), [](const auto& walk) { return !walk.second.resume.empty(); });
}

size_t Retention::ExpireRetries(WallTime now) {
  for (const auto& [collection, records] : core_->sessions->TakeEnded()) EndPauses(collection, records);
  if (!core_->proposer->ServingTerm().ok()) {
    walks_.clear();
    endings_.clear();
    core_->sessions->Forget(core_->clock->Now());
    return 0;
  }
  const int64_t now_ms = retry_time_.At(core_->clock->Now(), now, core_->proposer->LogWall()).count();
  const auto ownership = core_->applier->View();
  size_t removed = 0;
  std::map<ChunkName, Walk> walks;
  std::map<ChunkName, Ending> endings;
  const bool may_end = core_->proposer->Knows(kVersion03Level) && !core_->sessions->empty();
  NeededOutcomes outcomes(core_->list_prepared);
  for (const OwnedChunk* chunk : ownership->All()) {
    if (chunk->state != ChunkState::kOwned) continue;
    const std::pair key(chunk->copy, chunk->range.min);
    Walk& walk = walks_[key];
    Ending& ending = endings[key] = endings_[key];
    if (now_ms >= walk.next_ms || (may_end && MayHaveEnded(*chunk, ending, now_ms))) {
      removed += ExpireIn(*chunk, now_ms, &outcomes);
      if (walk.resume.empty()) EndRound(now_ms, walk, &ending);
    }
    walks[key] = std::move(walk);
  }
  walks_ = std::move(walks);  // forgets chunks that are gone
  endings_ = std::move(endings);
  ExpireMarks(now_ms);
  if (core_->applier->dropped_records().HasExpired(now_ms)) {
    v1::ShardEntry entry;
    entry.mutable_expire_retries()->set_of_dropped(true);
    entry.mutable_expire_retries()->set_before_ms(now_ms);
    core_->proposer->ProposeAndWait(std::move(entry), kEntryTimeout).IgnoreError();  // the next call tries again
  }
  return removed;
}

void Retention::EndPauses(CollectionId collection, int64_t ended) {
  const auto ownership = core_->applier->View();
  const auto view = core_->store->View();
  std::vector<ChunkName> names;
  int64_t records = 0;
  for (const OwnedChunk* chunk : ownership->All()) {
    if (chunk->collection != collection || chunk->state != ChunkState::kOwned) continue;
    names.emplace_back(chunk->copy, chunk->range.min);
    records += RetriesIn(*view, *chunk);
  }
  if (records > kMostReadsForAnEndedRecord * ended) return;
  for (const ChunkName& name : names) endings_.erase(name);
}

bool Retention::MayHaveEnded(const OwnedChunk& chunk, const Ending& ending, int64_t now_ms) const {
  const int64_t records = RetriesIn(*core_->store->View(), chunk);
  return records >= options_.least_retries_to_end + (now_ms >= ending.next_ms ? 0 : 2 * ending.kept);
}

void Retention::EndRound(int64_t now_ms, const Walk& walk, Ending* ending) const {
  const int64_t longest_ms = core_->retry_lifetime.count() / kRoundsInALifetime;
  ending->pause_ms = walk.removed >= walk.kept ? 0 : std::max(2 * ending->pause_ms, kShortestEndingPause.count());
  ending->pause_ms = std::min(ending->pause_ms, longest_ms);
  ending->next_ms = now_ms + ending->pause_ms;
  ending->kept = walk.kept;
}

void Retention::ExpireMarks(int64_t now_ms) {
  if (now_ms < next_marks_ms_) return;
  next_marks_ms_ = now_ms + core_->retry_lifetime.count() / kRoundsInALifetime;
  core_->sessions->Forget(core_->clock->Now() - core_->retry_lifetime);
  absl::StatusOr<v1::MarksPage> page = v1::MarksPage();
  do {
    page = ReadMarks(*core_->store->View(), page->next());
    if (!page.ok()) return;  // the store has reported it
    v1::ShardEntry entry;
    v1::ExpireRetries& expire = *entry.mutable_expire_retries();
    expire.set_before_ms(now_ms);
    for (const v1::SessionMark& mark : page->marks()) {
      if (mark.expires_ms() < now_ms) *expire.add_marks() = mark;
    }
    // After a failure, the next round finds them again.
    if (!expire.marks().empty() && !core_->proposer->ProposeAndWait(std::move(entry), kEntryTimeout).ok()) return;
  } while (!page->next().empty());
}

size_t Retention::ExpireIn(const OwnedChunk& chunk, int64_t now_ms, NeededOutcomes* outcomes) {
  Walk& walk = walks_[{chunk.copy, chunk.range.min}];
  KeyRange range = chunk.range;
  // Records that are written from now on do not expire before this time.
  if (walk.resume.empty()) walk = {.began_ms = now_ms, .earliest_ms = now_ms + core_->retry_lifetime.count()};
  if (walk.resume > range.min && range.Contains(walk.resume)) range.min = walk.resume;
  const auto view = core_->store->View(chunk.copy);
  if (!view.ok()) {
    walk = {};
    return 0;
  }
  outcomes->ForgetAnswers();
  v1::ExpireRetries found;
  size_t removed = 0;
  size_t visited = 0;
  size_t visited_bytes = 0;
  size_t found_bytes = 0;
  const bool has_buckets = core_->proposer->Knows(kVersion02Level);
  size_t count = 0;         // of the records that `found` removes
  size_t bucket_until = 0;  // the last bucket takes records until so many are visited; 0: it is closed
  v1::RetryRecord record;
  EndedRecords ended(core_->proposer->Knows(kVersion03Level) ? core_->sessions : nullptr, view->get());
  auto cursor = (*view)->Retries(chunk.copy, range);
  const auto close_bucket = [&] {
    if (std::exchange(bucket_until, 0) == 0) return;
    v1::KeyRange& bucket = *found.mutable_buckets()->rbegin();
    bucket = ToProto(KeyRange{bucket.min(), cursor->Valid() ? PlaceOfRetry(*cursor) : chunk.range.max});
  };
  for (; cursor->Valid() && ++visited <= options_.retries_per_step && visited_bytes < options_.retry_bytes_per_step;
       cursor->Next()) {
    if (visited >= bucket_until) close_bucket();
    const std::string_view bytes = cursor->record();
    visited_bytes += bytes.size();
    if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) continue;
    if (record.expires_ms() >= now_ms && !ended.Add(record, &found)) {
      ++walk.kept;
      walk.earliest_ms = std::min(walk.earliest_ms, record.expires_ms());
      continue;
    }
    if (!outcomes->CheckUnneeded(record).ok()) {
      walk.earliest_ms = std::min(walk.earliest_ms, now_ms + kBetweenQuestionsForOutcome.count());
      continue;
    }
    ++count;
    if (has_buckets && !record.has_prepared()) {
      if (bucket_until != 0) continue;
      found.add_buckets()->set_min(PlaceOfRetry(*cursor));
      bucket_until = visited + kRecordsInABucket;
      continue;
    }
    v1::Change* change = found.add_removed();
    change->set_shard_key(std::string(cursor->shard_key()));
    change->set_id(std::string(cursor->id()));
    change->set_retry(NameOfRetry(record));
    change->set_retry_removed(true);
    found_bytes += change->ByteSizeLong();
    if (found.removed_size() < kRemovedPerEntry && found_bytes < kRemovedBytes) continue;
    close_bucket();
    removed += Remove(chunk, now_ms, &found, std::exchange(count, 0));
    found_bytes = 0;
  }
  if (!cursor->status().ok()) {  // the store has reported it
    walk = {.next_ms = now_ms + core_->retry_lifetime.count() / kRoundsInALifetime};
    return removed;
  }
  close_bucket();
  removed += Remove(chunk, now_ms, &found, count);
  walk.removed += static_cast<int64_t>(removed);
  // The next step begins with the first record that this one has not read. After the last record, a new round begins
  // when the next record can expire. Under steady writes that is at once, so it also lets a bucket fill.
  walk.resume = cursor->Valid() ? PlaceOfRetry(*cursor) : std::string();
  const int64_t filled_ms = walk.removed > 0 ? walk.began_ms + core_->retry_lifetime.count() / kRoundsInALifetime : 0;
  walk.next_ms = walk.resume.empty() ? std::max(walk.earliest_ms, filled_ms) : now_ms;
  return removed;
}

size_t Retention::Remove(const OwnedChunk& chunk, int64_t now_ms, v1::ExpireRetries* found, size_t count) {
  if (count == 0) return 0;
  found->set_copy_id(chunk.copy.value());
  *found->mutable_range() = ToProto(chunk.range);
  found->set_before_ms(now_ms);
  v1::ShardEntry entry;
  entry.mutable_expire_retries()->Swap(found);
  found->Clear();
  const auto result = core_->proposer->ProposeAndWait(std::move(entry), kEntryTimeout);
  if (result.ok()) return count;
  LogWarn("shard", "could not remove expired retry records; trying again later",
          {{"copy", chunk.copy}, {"status", result.status()}});
  return 0;
}

}  // namespace terrane::shard
