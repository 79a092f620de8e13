#include "backup/backup_maker.h"

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "backup/backup_by_shards.h"
#include "backup/backup_changes.h"
#include "backup/backup_notes.h"
#include "backup/backup_prune.h"
#include "backup/backup_writer.h"
#include "backup/base_recorder.h"
#include "common/base/mutex.h"
#include "common/base/plural.h"
#include "common/limits/backup_limits.h"
#include "common/limits/feature_level.h"
#include "common/runtime/periodic.h"
#include "terrane/v1/access.pb.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kBetweenChangesOfABase(10);
// The cluster forgets a stream that has not asked for 2 s.
constexpr std::chrono::milliseconds kBetweenSignsOfLife(1000);
// Long enough for an election. A shard that is down should not keep the operator waiting for the whole deadline.
constexpr std::chrono::milliseconds kTimeToFindShards(10'000);
constexpr std::chrono::minutes kAfterARefusedRemoval(10);
constexpr std::chrono::seconds kTimeForLastNote(2);

void GiveSignOfLife(client::Client& client, const v1::ArchivedBase& base) {
  const client::CallOptions call{.deadline = kBetweenSignsOfLife};
  if (IsWrittenByShards(base)) return GetHistory(client, base.until_time(), 0, call).IgnoreError();
  v1::ReadChangesRequest request;
  v1::ReadChangesResponse ignored;
  request.set_limit(1);
  request.set_resume_token(base.resume_token());
  client.Administer(request, &ignored, call).IgnoreError();
}

// Pieces are of no use once their base is finished, and an interrupted command may have left documents.
absl::Status RemoveLeftovers(BackupStore& store, uint32_t base, const v1::BackupManifest& copy) {
  std::set<std::string_view> needed;
  for (const v1::BackupManifest::File& file : copy.files()) needed.insert(file.name());
  for (const v1::ShardFile& file : copy.shard_files()) needed.insert(file.name());
  return RemoveFilesOfBase(store, base, [&needed](std::string_view name) {
    return name.starts_with(archive::kStemOfDocuments) ? needed.contains(name) : !name.starts_with("piece-");
  });
}

}  // namespace

BackupMaker::BackupMaker(client::Client* client, BackupStore* store, BackupWishes wishes, client::CallOptions call,
                         Tell tell, std::function<void(const std::string&)> warn)
    : client_(*client),
      store_(*store),
      wishes_(std::move(wishes)),
      call_(std::move(call)),
      tell_(std::move(tell)),
      warn_(std::move(warn)) {}

absl::Status BackupMaker::Begin() {
  // Finds a wrong address or login without further attempts.
  v1::ListUsersResponse users;
  const absl::Status allowed = client_.Administer(v1::ListUsersRequest(), &users, call_);
  TERRANE_RETURN_IF_ERROR(absl::IsPermissionDenied(allowed) ? Annotate(allowed, "the role backup would be enough")
                                                            : allowed);
  v1::Catalog catalog;
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
  if (catalog.settings().contains(kRestoreSetting))
    warn_("a restore into this cluster has not finished, so the backup has only a part of its documents");
  if (catalog.feature_level() < kVersion02Level && (store_.seal().encrypts() || wishes_.jobs.bytes_per_second > 0)) {
    return FailedPrecondition(store_.seal().encrypts() ? "an encrypted backup" : "--max-rate", " needs feature level ",
                              kVersion02Level, "; see terrane upgrade status");
  }
  // An older shard would store its files without that.
  if (catalog.feature_level() < kVersion03Level && !store_.Describe().encryption().empty())
    wishes_.jobs.through_command = true;
  has_jobs_ = catalog.feature_level() >= kVersion03Level;
  bool streams = catalog.feature_level() >= kChangeStreamsLevel;
  if (streams) {
    client::CallOptions first = call_;
    first.deadline = std::min(kTimeToFindShards, call_.deadline.value_or(kTimeToFindShards));
    const absl::Status opened = OpenChanges(client_, first).status();
    streams = !absl::IsUnimplemented(opened);
    if (streams) TERRANE_RETURN_IF_ERROR(opened);
  }
  TERRANE_RETURN_IF_ERROR(store_.BeginWriting());
  if (streams) {
    ArchiveWriter& archive = archive_.emplace(&store_, catalog.cluster());
    jobs_.emplace(&client_, &archive, archive.number(), wishes_.jobs, call_);
    return archive.Begin();
  }
  TERRANE_ASSIGN_OR_RETURN(const bool empty, store_.IsEmpty());
  if (empty) return absl::OkStatus();
  return FailedPrecondition(store_.PathOf(""), " is not an empty directory. This cluster has no change streams, so ",
                            "each backup needs one of its own; see terrane upgrade status");
}

absl::StatusOr<MadeBackup> BackupMaker::Make() {
  if (!archive_) {
    MadeBackup made;
    TERRANE_ASSIGN_OR_RETURN(made.copy, WriteSingleCopy(client_, store_, call_, tell_));
    TellCluster(made);
    return made;
  }
  changes_ = 0;
  const int64_t relayed_before = jobs_->relayed_bytes();
  absl::StatusOr<MadeBackup> extended = ExtendArchive();
  // A collection was resharded while the base was copied, or the cluster has forgotten the changes of that time.
  constexpr int kMostTries = 5;
  for (int tries = 1; tries < kMostTries && absl::IsOutOfRange(extended.status()); ++tries) extended = ExtendArchive();
  TERRANE_RETURN_IF_ERROR(extended.status());
  for (const std::string& warning : jobs_->TakeWarnings()) warn_(warning);
  extended->relayed_bytes = jobs_->relayed_bytes() - relayed_before;
  TellCluster(*extended);
  if (wishes_.keep) {
    TERRANE_ASSIGN_OR_RETURN(extended->pruned, Prune(*wishes_.keep));
  }
  return extended;
}

absl::StatusOr<std::vector<v1::ArchivedBase>> BackupMaker::Prune(std::chrono::milliseconds keep) {
  TERRANE_ASSIGN_OR_RETURN(std::vector<v1::ArchivedBase> bases, DropOutdatedBases(*archive_, keep));
  if (bases.empty() && std::chrono::steady_clock::now() < next_removal_) return bases;
  absl::Status removed = RemoveFilesOfDroppedBases(*archive_);
  if (absl::IsCancelled(removed)) return removed;
  if (removed.ok()) return bases;
  warn_(StrCat("the backup is complete, but the files of old bases stay until a later try: ", MessageOf(removed)));
  next_removal_ = std::chrono::steady_clock::now() + kAfterARefusedRemoval;
  return std::vector<v1::ArchivedBase>();
}

absl::Status BackupMaker::NoteArchive() {
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, archive_->Load());
  const v1::ArchiveRecord::Content content = ContentOf(archive, wishes_.keep);
  gap_ = LastGapOf(archive);
  if (!has_jobs_) return NoteMoments(client_, wishes_.place, content.from_ms(), content.until_ms(), call_);
  v1::ArchiveNote note;
  note.set_place(wishes_.place);
  *note.mutable_content() = content;
  if (!archive.bases().empty()) note.set_archived_ms(archive.bases().rbegin()->until_ms());
  note.set_every_ms(std::min(wishes_.every, kLongestBackupPause).count());
  note.set_by_schedule(wishes_.by_schedule);
  TERRANE_RETURN_IF_ERROR(SendNote(client_, note, call_));
  if (wishes_.noted) wishes_.noted();
  return absl::OkStatus();
}

void BackupMaker::TellCluster(const MadeBackup& made) {
  const int64_t created_ms = made.copy ? made.copy->created_ms() : 0;
  const absl::Status noted =
      made.base ? NoteArchive() : NoteMoments(client_, wishes_.place, created_ms, created_ms, call_);
  if (!noted.ok() && !absl::IsUnimplemented(noted) && !absl::IsCancelled(noted))
    warn_(StrCat("the backup is complete, but terrane status will not show it: ", MessageOf(noted)));
}

absl::Status BackupMaker::End() {
  if (!has_jobs_) return absl::OkStatus();
  v1::ArchiveNote note;
  note.set_place(wishes_.place);
  note.set_ends(true);
  return SendNote(client_, note, {.deadline = kTimeForLastNote});
}

bool BackupMaker::WantsNewBase(const v1::ArchivedBase& last) const {
  return last.from_ms() != 0 &&
         (wishes_.new_base || (wishes_.keep && last.until_ms() - last.from_ms() >= wishes_.keep->count()));
}

absl::StatusOr<MadeBackup> BackupMaker::ExtendArchive() {
  MadeBackup made;
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, archive_->Load());
  const absl::Status added = archive.bases().empty() ? absl::OkStatus() : ContinueBase(*archive.bases().rbegin());
  if (!absl::IsOutOfRange(added)) TERRANE_RETURN_IF_ERROR(added);
  if (!added.ok()) warn_(StrCat("all documents are copied again, and the archive has a gap: ", MessageOf(added)));
  const bool renews =
      added.ok() && !archive.bases().empty() && WantsNewBase(archive_->LastBase().value_or(v1::ArchivedBase()));
  if (renews || !added.ok()) extends_previous_ = renews;
  if (renews || !added.ok() || archive.bases().empty()) TERRANE_RETURN_IF_ERROR(BeginBase(archive));
  wishes_.new_base = false;
  TERRANE_ASSIGN_OR_RETURN(made.base, archive_->LastBase());
  if (made.base->from_ms() == 0) {
    TERRANE_ASSIGN_OR_RETURN(made.copy, FinishBase(*made.base));
    TERRANE_ASSIGN_OR_RETURN(made.base, archive_->LastBase());
  }
  made.changes = changes_;
  return made;
}

bool BackupMaker::Pause(std::chrono::milliseconds length, const std::function<bool(std::chrono::milliseconds)>& sleep) {
  const auto end = std::chrono::steady_clock::now() + length;
  std::optional<v1::ArchivedBase> base;
  while (std::chrono::steady_clock::now() + kBetweenSignsOfLife < end) {
    if (!sleep(kBetweenSignsOfLife)) return false;
    // The next backup reports what fails here.
    if (!base) base = archive_->LastBase().value_or(v1::ArchivedBase());
    GiveSignOfLife(client_, *base);
  }
  return sleep(std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now()));
}

absl::Status BackupMaker::ContinueBase(const v1::ArchivedBase& base) {
  if (base.from_ms() != 0 && !has_checked_files_) {
    absl::Status complete = CheckFilesExist(store_, base);
    if (absl::IsDataLoss(complete)) return absl::OutOfRangeError(complete.message());
    TERRANE_RETURN_IF_ERROR(complete);
    has_checked_files_ = true;
    if (wishes_.jobs.bytes_per_second > 0 && !IsWrittenByShards(base))
      warn_("--max-rate does not limit the changes of this base, which an older version has begun; use --new-base");
  }
  return AddChanges(/*tells=*/true);
}

absl::Status BackupMaker::AddChangesTo(const v1::ArchivedBase& base,
                                       const std::function<absl::Status(int64_t)>& stored) {
  if (!IsWrittenByShards(base)) return ArchiveStreamedChanges(client_, *archive_, base, call_, stored);
  // The jobs of the shards can take long, and the removal of a shard waits only for those who ask.
  const Periodic signs_of_life(
      kBetweenSignsOfLife, [&] { GiveSignOfLife(client_, base); }, Periodic::First::kAfterPause);
  return ArchiveChangesByShards(client_, *jobs_, *archive_, base, call_, stored);
}

absl::Status BackupMaker::AddChanges(bool tells) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ArchivedBase last, archive_->LastBase());
  TERRANE_RETURN_IF_ERROR(AddChangesTo(last, [&](int64_t changes) {
    changes_ += changes;
    return tells ? tell_(StrCat("archiving: ", Plural(changes_, "change"))) : absl::OkStatus();
  }));
  if (last.from_ms() != 0 || !extends_previous_) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, archive_->Load());
  if (archive.bases_size() < 2) return absl::OkStatus();
  const absl::Status extended =
      AddChangesTo(archive.bases(archive.bases_size() - 2), [](int64_t) { return absl::OkStatus(); });
  extends_previous_ = !absl::IsOutOfRange(extended);
  return extends_previous_ ? extended : absl::OkStatus();
}

absl::Status BackupMaker::BeginBase(const v1::BackupArchive& archive) {
  v1::Catalog catalog;
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
  const bool by_shards = catalog.feature_level() >= kVersion02Level;
  TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesResponse opened, OpenChanges(client_, call_));
  // Then the first catalog has all changes up to this time.
  if (by_shards)
    TERRANE_RETURN_IF_ERROR(GetHistory(client_, opened.complete_time(), opened.complete_time(), call_).status());
  const v1::ArchivedBase last = archive.bases().empty() ? v1::ArchivedBase() : *archive.bases().rbegin();
  // An unfinished base is of no use without its changes.
  const bool replaces = !archive.bases().empty() && last.from_ms() == 0;
  TERRANE_RETURN_IF_ERROR(archive_->Change([&](v1::BackupArchive& changed) {
    if (replaces) changed.mutable_bases()->RemoveLast();
    v1::ArchivedBase& base = *changed.add_bases();
    base.set_number(last.number() + (replaces ? 0 : 1));
    by_shards ? base.set_until_time(opened.complete_time()) : base.set_resume_token(opened.resume_token());
  }));
  // What stays does no harm, because only the files that the new base lists will count.
  if (replaces) RemoveFilesOfBase(*archive_, last.number(), nullptr).IgnoreError();
  // A write from before the stream may still be in a shard's log. Reading the stream waits until it is applied, so the
  // copy cannot miss it.
  return AddChanges(/*tells=*/true);
}

absl::Status BackupMaker::KeepPieces(const v1::ArchivedBase& base, const google::protobuf::Message& pieces,
                                     uint32_t files) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ArchivedBase stored, archive_->LastBase());
  TERRANE_RETURN_IF_ERROR(WriteArchiveFile(*archive_, base, ArchiveFile::kPiece, stored.pieces() + 1, pieces).status());
  return archive_->ChangeLastBase([&](v1::ArchivedBase& changed) {
    changed.set_pieces(stored.pieces() + 1);
    changed.set_document_files(files);
  });
}

absl::StatusOr<v1::BackupManifest> BackupMaker::CopyThroughCommand(const v1::ArchivedBase& base, const Tell& tell) {
  BaseProgress progress{.files = base.document_files()};
  for (uint32_t number = 1; number <= base.pieces(); ++number) {
    TERRANE_RETURN_IF_ERROR(
        ReadArchiveFile(store_, base, ArchiveFile::kPiece, number, &progress.pieces.emplace_back()).status());
  }
  const KeepPiece keep = [&](const v1::BackupManifest& piece, uint32_t files) {
    return KeepPieces(base, piece, files);
  };
  return WriteBase(client_, *archive_, FolderOfBase(base), std::move(progress), keep, call_, tell);
}

absl::StatusOr<v1::BackupManifest> BackupMaker::CopyByShards(const v1::ArchivedBase& base, const Tell& tell) {
  std::vector<v1::BackupManifest> pieces;
  for (uint32_t number = 1; number <= base.pieces(); ++number) {
    v1::ArchivedPieces kept;
    TERRANE_RETURN_IF_ERROR(ReadArchiveFile(store_, base, ArchiveFile::kPiece, number, &kept).status());
    pieces.insert(pieces.end(), kept.pieces().begin(), kept.pieces().end());
  }
  const auto keep = [&](const v1::ArchivedPieces& more) { return KeepPieces(base, more, 0); };
  return CopyChunksByShards(client_, *jobs_, base.number(), std::move(pieces), keep, call_, tell);
}

// The copy may take longer than the cluster keeps its changes.
absl::StatusOr<v1::BackupManifest> BackupMaker::CopyWhileArchiving(const v1::ArchivedBase& base) {
  struct {
    Mutex mutex;
    ConditionVariable wake;
    bool copied ABSL_GUARDED_BY(mutex) = false;
    absl::Status failure ABSL_GUARDED_BY(mutex);
  } shared;
  const auto sleep = [&](std::chrono::milliseconds length) {
    MutexLock lock(shared.mutex);
    return !shared.wake.wait_for(lock, length, [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(shared.mutex) {
      return shared.copied || !shared.failure.ok();
    });
  };
  const auto note = [this] {
    // The end of the round reports what fails here.
    if (has_jobs_ && wishes_.every.count() > 0) NoteArchive().IgnoreError();
  };
  note();
  std::thread follower([&] {
    while (Pause(kBetweenChangesOfABase, sleep)) {
      const absl::Status status = AddChanges(/*tells=*/false);
      if (status.ok()) note();
      MutexLock lock(shared.mutex);
      if (!IsPassingBackupError(status)) shared.failure = status;
    }
  });
  const Tell tell = [&](const std::string& line) {
    MutexLock lock(shared.mutex);
    return shared.failure.ok() ? tell_(line) : shared.failure;
  };
  absl::StatusOr<v1::BackupManifest> manifest =
      IsWrittenByShards(base) ? CopyByShards(base, tell) : CopyThroughCommand(base, tell);
  {
    MutexLock lock(shared.mutex);
    shared.copied = true;
  }
  shared.wake.notify_one();
  follower.join();
  return manifest;
}

absl::StatusOr<v1::BackupManifest> BackupMaker::FinishBase(const v1::ArchivedBase& base) {
  TERRANE_ASSIGN_OR_RETURN(v1::BackupManifest manifest, CopyWhileArchiving(base));
  TERRANE_RETURN_IF_ERROR(AddChanges(/*tells=*/true));
  const v1::Digest total = TotalOf(manifest);
  uint32_t crc = 0;
  if (IsWrittenByShards(base)) {
    TERRANE_ASSIGN_OR_RETURN(crc, WriteArchiveFile(*archive_, base, ArchiveFile::kCopy, 1, manifest));
  }
  TERRANE_RETURN_IF_ERROR(archive_->ChangeLastBase([&](v1::ArchivedBase& changed) {
    changed.set_copy_crc32c(crc);
    for (const v1::ShardFile& file : manifest.shard_files())
      changed.set_stored_bytes(changed.stored_bytes() + file.stored_bytes());
    changed.set_from_ms(changed.until_ms());
    changed.set_documents(total.count());
    changed.set_bytes(total.bytes());
    changed.clear_pieces();
    changed.clear_document_files();
  }));
  const absl::Status removed = RemoveLeftovers(*archive_, base.number(), manifest);
  if (!removed.ok()) warn_(StrCat("the backup is complete, but has files that it does not need: ", MessageOf(removed)));
  return manifest;
}

}  // namespace terrane::tools
