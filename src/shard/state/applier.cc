#include "shard/state/applier.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/cleanup/cleanup.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "document/work_meter.h"
#include "migration/ownership/convert.h"
#include "migration/ownership/state_records.h"
#include "shard/history/imports.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
using replication::ApplyResult;
using replication::CommittedEntry;

Applier::Applier(Options options, storage::Store* store, HybridClock* hybrid)
    : options_(std::move(options)), store_(store), hybrid_(hybrid) {}

absl::StatusOr<std::unique_ptr<Applier>> Applier::Open(Options options, storage::Store* store, HybridClock* hybrid) {
  std::unique_ptr<Applier> applier(new Applier(std::move(options), store, hybrid));
  TERRANE_RETURN_IF_ERROR(applier->Load());
  return applier;
}

absl::Status Applier::Load() {
  const std::shared_ptr<const storage::ReadView> view = store_->View();
  TERRANE_ASSIGN_OR_RETURN(const uint32_t level, LoadFeatureLevel(*view));
  if (level > options_.feature_level) {
    return FailedPrecondition("the data of shard ", options_.shard, " has feature level ", level,
                              ", and this program knows ", options_.feature_level, ": start a newer version");
  }
  feature_level_ = level;
  TERRANE_RETURN_IF_ERROR(fsync_locks_.Load(*view));
  store_format_ = store_->Statistics().format;
  TERRANE_ASSIGN_OR_RETURN(ownership_, LoadOwnership(*view));
  TERRANE_ASSIGN_OR_RETURN(chunk_records_, ChunkRecords::Load(*view));
  TERRANE_ASSIGN_OR_RETURN(hybrid_time_, LoadHybridTime(*view));
  saved_hybrid_time_ = hybrid_time_;
  hybrid_->ObserveOwn(hybrid_time_);
  history_.Begin(view->AppliedPosition(), hybrid_time_);
  recent_changes_.Forget(hybrid_time_);
  written_until_ = hybrid_time_;
  ownership_.TakeChanges();
  TERRANE_ASSIGN_OR_RETURN(indexes_, Indexes::Load(*view, ownership_));
  indexes_.SetFeatureLevel(level);
  PublishIndexes();
  TERRANE_ASSIGN_OR_RETURN(prepared_, PreparedStore::Load(*view));
  TERRANE_RETURN_IF_ERROR(dropped_records_.Load(*view));
  locks_.Publish(prepared_.list());
  TERRANE_RETURN_IF_ERROR(refused_commits_.Load(*view));
  TERRANE_RETURN_IF_ERROR(key_changes_.Load(*view, std::max(hybrid_time_, HybridSpan(hybrid_->Present()))));
  last_departure_ = view->AppliedPosition().value();
  scheduled_drops_.clear();
  {
    // These drops removed data of the old state. The loaded state says which drops are still due.
    std::lock_guard lock(finished_drops_->mutex);
    finished_drops_->done.clear();
  }
  obstacles_ = {};
  TERRANE_RETURN_IF_ERROR(pending_segments_.Load(*view));
  history_.SetImports(ImportsOf(ownership_, options_.shard, level));
  Publish();
  ScheduleDrops();
  return absl::OkStatus();
}

std::shared_ptr<const Ownership> Applier::View() const {
  return view_.Get();
}

void Applier::Publish() {
  view_.Set(std::make_shared<const Ownership>(ownership_));
  const auto is_leaving = [](const OwnedChunk* chunk) {
    return chunk->move.id.value() != 0 && chunk->state != ChunkState::kImporting && !chunk->import;
  };
  std::set<CopyId> shrinking;
  for (const v1::DropCopy& dropping : ownership_.dropping()) shrinking.emplace(dropping.copy_id());
  for (const CopyId copy : shrinking)
    store_->ExpectMoreDrops(copy, std::ranges::any_of(ownership_.OfCopy(copy), is_leaving));
}

Position Applier::AppliedPosition() {
  return store_->AppliedPosition();
}

absl::Status Applier::Apply(std::span<const CommittedEntry> batch, std::span<ApplyResult> results) {
  const document::WorkScope stored(document::WorkKind::kStored);
  if (batch.empty()) return absl::OkStatus();
  std::lock_guard working(work_mutex_);
  batch_ = store_->NewBatch();
  const absl::Cleanup end_batch = [this] { batch_.reset(); };
  ForgetFinishedDrops();
  for (size_t done = 0; done < batch.size();) {
    TERRANE_ASSIGN_OR_RETURN(const size_t count, ApplySome(batch.subspan(done), results.subspan(done)));
    done += count;
  }
  TERRANE_RETURN_IF_ERROR(Commit(batch.back().position));
  applied_term_ = batch.back().term.value();
  recent_changes_.Publish(entry_time_);
  ScheduleDrops();
  history_.Expire(entry_time_);
  const Position keep = TrimPosition();
  return keep > store_->FirstOplogPosition() ? store_->TrimOplog(keep) : absl::OkStatus();
}

EffectSource Applier::Source() const {
  const bool is_disk_slow = store_->IsDiskSlow();
  return {.batch = batch_.get(),
          .ownership = &ownership_,
          .indexes = &indexes_,
          .feature_level = feature_level(),
          .helpers = store_->ApplyHelpers(),
          .threads = is_disk_slow ? disk_threads_ : cores_,
          .is_disk_slow = is_disk_slow};
}

absl::StatusOr<size_t> Applier::ApplySome(std::span<const CommittedEntry> entries, std::span<ApplyResult> results) {
  EffectsAhead ahead(Source(), entries);
  for (size_t i = 0; i < ahead.size(); ++i) {
    if (entries[i].internal) continue;
    EntryEffects& effects = ahead[i];
    if (effects.is_computed && !ahead.AreCurrent(effects, indexes_)) {
      ParseEntry(entries[i].data, &effects.entry);
      ComputeEffects(Source(), &effects);
    }
    TERRANE_RETURN_IF_ERROR(ApplyInTurn(entries[i].position, &effects, &results[i]));
    ahead.NoteApplied(effects);
  }
  return ahead.size();
}

namespace {

// Whether the entry drops an index that may have the old libraries.
bool MayFreeOldLibraries(const Indexes& indexes, const v1::SetIndexes& entry) {
  const IndexesOfCopy* const known = indexes.Find(CopyId(entry.copy_id()));
  if (known == nullptr || document::UsualLibraries() == document::Libraries::kOwn) return false;
  return std::ranges::any_of(known->indexes, [&entry](const CopyIndex& index) {
    return index.record.definition().fingerprint() != 0 &&
           std::ranges::count(entry.indexes(), index.id(), &v1::Index::id) == 0;
  });
}

}  // namespace

absl::Status Applier::ApplyInTurn(Position position, EntryEffects* effects, ApplyResult* result) {
  const v1::ShardEntry& entry = effects->entry;
  const Position before(position.value() - 1);
  if (absl::Status newer = CheckKnown(position, entry); !newer.ok()) {
    TERRANE_RETURN_IF_ERROR(Commit(before));
    return newer;
  }
  // An entry that adds segment files gets a batch of its own. The changes before it are committed first, and the
  // ingest makes them durable, so that they are not applied again on top of the new data after a crash (trap T61).
  const bool ingests = entry.has_ingest_segment();
  // The other kinds read from the store, or add files too.
  if (ingests || entry.has_index_range() || entry.has_index_build_step() || entry.set_indexes().at_once() ||
      !entry.expire_retries().buckets().empty() || (entry.has_write() && !effects->is_computed)) {
    TERRANE_RETURN_IF_ERROR(Commit(before));
  }
  const EntryTimes times = EntryTimes::Of(entry.hybrid_time(), entry);
  hybrid_time_ = std::max(hybrid_time_, times.last());
  entry_time_ = std::max(entry_time_, times.last());
  hybrid_->ObserveOwn(entry_time_);
  if (ingests) {
    TERRANE_RETURN_IF_ERROR(entry.ingest_segment().has_restored_after() ? ApplyRestoredSegment(position, entry, result)
                                                                        : ApplyIngest(position, entry, result));
    return Commit(position);
  }
  if (!entry.has_reserve_time()) written_until_.store(entry_time_, std::memory_order_release);
  if (entry.has_write()) recent_changes_.Note(entry.write().collection_id(), entry_time_);
  for (const v1::WriteEntry& part : entry.has_prepare() ? entry.prepare().parts() : entry.transaction().parts())
    recent_changes_.Note(part.collection_id(), entry_time_);
  const bool frees_libraries = entry.has_set_indexes() && MayFreeOldLibraries(indexes_, entry.set_indexes());
  TERRANE_RETURN_IF_ERROR(ApplyEntry(position, effects, result));
  // Otherwise a start after a crash would meet the index again, perhaps when its libraries are gone.
  if (frees_libraries) {
    TERRANE_RETURN_IF_ERROR(Commit(position));
    return MakeDurableSoon().status();
  }
  return batch_->SizeBytes() > options_.max_batch_bytes ? Commit(position) : absl::OkStatus();
}

absl::Status Applier::CheckKnown(Position position, const v1::ShardEntry& entry) const {
  // The log's checksums are correct, so this directory is not damaged, and the peers have the same entry. So this is not
  // kDataLoss, after which the replica would start again from its peers.
  if (entry.entry_case() == v1::ShardEntry::ENTRY_NOT_SET) {
    return replication::NeedsNewerProgram(StrCat("entry ", position.value(), " of the log of shard ", options_.shard,
                                                 " is not one that this program knows; start a newer version of it"));
  }
  if (entry.has_set_indexes() || entry.has_create_chunk()) {
    const absl::Status fits =
        CheckLibraries(entry.has_set_indexes() ? entry.set_indexes() : entry.create_chunk().schema());
    if (!fits.ok()) return replication::NeedsNewerProgram(std::string(MessageOf(fits)));
  }
  if (entry.raise_level().level() > options_.feature_level) {
    return replication::NeedsNewerProgram(StrCat("shard ", options_.shard, " was raised to feature level ",
                                                 entry.raise_level().level(), ", and this program knows ",
                                                 options_.feature_level, "; start a newer version of it"));
  }
  return absl::OkStatus();
}

bool Applier::LookAhead(std::span<const CommittedEntry> batch) {
  std::lock_guard working(work_mutex_);
  for (const CommittedEntry& committed : batch) {
    if (committed.internal) continue;
    v1::ShardEntry entry;
    ParseEntry(committed.data, &entry);
    obstacles_.Note(entry, CheckKnown(committed.position, entry).ok(), ownership_);
  }
  return obstacles_.AreGone();
}

absl::Status Applier::Commit(Position applied) {
  if (applied <= store_->AppliedPosition()) return absl::OkStatus();
  history_.NoteRecorded(applied);
  const bool visible =
      SaveOwnership(&ownership_, batch_.get(), feature_level() >= kPlacementLevel ? &chunk_records_ : nullptr);
  const bool indexes_changed = indexes_.Save(ownership_, batch_.get());
  for (const CopyId copy : indexes_.TakeEndedFiles()) TERRANE_RETURN_IF_ERROR(SettleSegments(applied, copy));
  if (indexes_changed) index_changes_ |= 1;
  if (hybrid_time_ != saved_hybrid_time_) SaveHybridTime(hybrid_time_, batch_.get());
  TERRANE_RETURN_IF_ERROR(batch_->Commit(applied));
  pending_segments_.Committed();
  saved_hybrid_time_ = hybrid_time_;
  if (indexes_changed) PublishIndexes();
  if (visible) Publish();
  if (prepared_.TakeChanged()) locks_.Publish(prepared_.list());
  return absl::OkStatus();
}

void Applier::ForgetFinishedDrops() {
  std::lock_guard lock(finished_drops_->mutex);
  for (const auto& drop : std::exchange(finished_drops_->done, {})) {
    ownership_.ForgetDropping(drop.first, drop.second);
    std::erase(scheduled_drops_, drop);
  }
}

void Applier::ScheduleDrops() {
  if (scheduled_drops_.size() == ownership_.dropping().size()) return;
  for (const v1::DropCopy& dropping : ownership_.dropping()) {
    const CopyId copy(dropping.copy_id());
    const KeyRange range = FromProto(dropping.range());
    const bool whole = !ownership_.copies().contains(copy);
    if (std::find(scheduled_drops_.begin(), scheduled_drops_.end(), std::pair(copy, range)) != scheduled_drops_.end()) {
      continue;
    }
    // A build may still add entries of this part, which the removal would miss.
    const IndexesOfCopy* const indexes = indexes_.Find(copy);
    if (indexes != nullptr && std::ranges::any_of(indexes->indexes, &CopyIndex::HasSideRecords)) continue;
    // The other chunks of a dropped collection follow soon.
    const bool keeps_retries = dropped_records_.Has(copy);
    if (keeps_retries && !whole) continue;
    scheduled_drops_.emplace_back(copy, range);
    // The other move of a merge, or a later build, may still need its files. SegmentFiles::Tidy removes the rest later.
    if (whole) store_->RemoveSegmentFiles(copy);
    auto done = [finished = finished_drops_, copy, range](absl::Status status) {
      if (!status.ok()) {
        LogWarn("shard", "could not remove a dropped copy; trying again at the next start",
                {{"copy", copy}, {"status", status}});
        return;
      }
      std::lock_guard lock(finished->mutex);
      finished->done.emplace_back(copy, range);
    };
    keeps_retries ? store_->ScheduleDropOfDocuments(copy, std::move(done))
                  : store_->ScheduleDrop(copy, whole ? std::nullopt : std::optional(range), std::move(done));
  }
}

void Applier::AllowOplogTrim(Position position) {
  uint64_t now = trim_allowed_.load(std::memory_order_relaxed);
  while (now < position.value() && !trim_allowed_.compare_exchange_weak(now, position.value())) {
  }
}

Position Applier::TrimPosition() const {
  const Position position(trim_allowed_.load(std::memory_order_relaxed));
  return std::min(position, ownership_.LeastPin().value_or(position));
}

absl::Status Applier::TrimOplogIfIdle() {
  const std::unique_lock lock(work_mutex_, std::try_to_lock);
  return lock.owns_lock() ? store_->TrimOplog(TrimPosition()) : absl::OkStatus();
}

absl::StatusOr<Position> Applier::MakeDurable() {
  std::lock_guard working(work_mutex_);
  // Then the next start need not add the segments again.
  if (pending_segments_.Await(std::nullopt).ok()) {
    batch_ = store_->NewBatch();
    const Position applied = store_->AppliedPosition();
    const size_t empty = batch_->SizeBytes();
    TERRANE_RETURN_IF_ERROR(SettleSegments(applied, std::nullopt));
    if (batch_->SizeBytes() > empty) TERRANE_RETURN_IF_ERROR(batch_->Commit(applied));
    pending_segments_.Committed();
    batch_.reset();
  }
  return store_->MakeDurable();
}

absl::StatusOr<Position> Applier::MakeDurableSoon() {
  return store_->MakeDurableSoon();
}

uint32_t Applier::FeatureLevel() {
  // The second storage format came with that level.
  return store_format_ > 1 ? std::max(feature_level(), kWayBackLevel) : feature_level();
}

absl::Status Applier::TakeCheckpoint(const std::filesystem::path& directory) {
  // A checkpoint has no segment files, so it must not name any.
  TERRANE_RETURN_IF_ERROR(pending_segments_.Await(std::nullopt));
  TERRANE_RETURN_IF_ERROR(MakeDurable().status());
  return store_->TakeCheckpoint(directory);
}

absl::Status Applier::InstallCheckpoint(const std::filesystem::path& directory) {
  return ReplaceStore([&] { return store_->InstallCheckpoint(directory); });
}

absl::Status Applier::DropState() {
  return ReplaceStore([this] { return store_->Clear(); });
}

absl::Status Applier::ReplaceStore(const std::function<absl::Status()>& replace) {
  std::lock_guard working(work_mutex_);
  batch_.reset();  // damage may have ended MakeDurable in the middle
  // Requests check the ownership after they have taken their view of the store. Publish an empty ownership until the
  // new one is loaded, so that none is served meanwhile. The old one would allow chunks that have moved away since.
  view_.Set(std::make_shared<const Ownership>());
  pending_segments_.Forget();
  TERRANE_RETURN_IF_ERROR(replace());
  return Load();
}

void Applier::OnLeaderStart(Term term) {
  hybrid_->ObserveOwn(hybrid_time_);  // earlier leaders may have served reads at all reserved times
  if (options_.on_leader_start) options_.on_leader_start(term);
}

void Applier::OnServing(Term term) {
  if (options_.on_serving) options_.on_serving(term);
}

void Applier::OnLeaderStop(Term term) {
  if (options_.on_leader_stop) options_.on_leader_stop(term);
}

}  // namespace terrane::shard
