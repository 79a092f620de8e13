#include "backup/backup_maker.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

#include "backup/backup_changes.h"
#include "backup/backup_prune.h"
#include "backup/backup_writer.h"
#include "common/feature_level.h"
#include "common/plural.h"
#include "terrane/v1/access.pb.h"

namespace terrane::tools {
namespace {

constexpr std::chrono::seconds kBetweenChangesOfABase(10);
// The cluster forgets a stream that has not asked for 2 s.
constexpr std::chrono::milliseconds kBetweenSignsOfLife(1000);
// Long enough for an election. A shard that is down should not keep the operator waiting for the whole deadline.
constexpr std::chrono::milliseconds kTimeToFindShards(10'000);

}  // namespace

bool IsPassingBackupError(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsAborted(status);
}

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
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::ListUsersRequest(), &users, call_));
  v1::Catalog catalog;
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), &catalog, call_));
  if (catalog.settings().contains(kRestoreSetting))
    warn_("a restore into this cluster has not finished, so the backup has only a part of its documents");
  bool streams = catalog.feature_level() >= kChangeStreamsLevel;
  if (streams) {
    client::CallOptions first = call_;
    first.deadline = std::min(kTimeToFindShards, call_.deadline.value_or(kTimeToFindShards));
    const absl::Status opened = OpenChanges(client_, first).status();
    streams = !absl::IsUnimplemented(opened);
    if (streams) TERRANE_RETURN_IF_ERROR(opened);
  }
  TERRANE_RETURN_IF_ERROR(store_.BeginWriting());
  if (streams) return archive_.emplace(&store_, catalog.cluster()).Begin();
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
  absl::StatusOr<MadeBackup> extended = ExtendArchive();
  // A collection was resharded while the base was copied, or the cluster has forgotten the changes of that time.
  constexpr int kMostTries = 5;
  for (int tries = 1; tries < kMostTries && absl::IsOutOfRange(extended.status()); ++tries) extended = ExtendArchive();
  TERRANE_RETURN_IF_ERROR(extended.status());
  TellCluster(*extended);
  if (wishes_.keep) {
    TERRANE_ASSIGN_OR_RETURN(extended->pruned, PruneArchive(*archive_, *wishes_.keep));
  }
  return extended;
}

void BackupMaker::TellCluster(const MadeBackup& made) {
  v1::NoteBackupRequest request;
  v1::NoteBackupResponse response;
  v1::LastBackup& backup = *request.mutable_backup();
  backup.set_place(wishes_.place);
  if (made.base) {
    backup.set_from_ms(made.base->from_ms());
    backup.set_until_ms(made.base->until_ms());
    const v1::BackupArchive archive = archive_->Load().value_or(v1::BackupArchive());
    const int outdated = wishes_.keep ? static_cast<int>(OutdatedBases(archive, *wishes_.keep).size()) : 0;
    for (int i = archive.bases_size() - 2; i >= outdated && archive.bases(i).until_ms() + 1 >= backup.from_ms(); --i)
      backup.set_from_ms(archive.bases(i).from_ms());
  } else if (made.copy) {
    backup.set_from_ms(made.copy->created_ms());
    backup.set_until_ms(made.copy->created_ms());
  }
  const absl::Status noted = client_.Administer(request, &response, call_);
  if (!noted.ok() && !absl::IsUnimplemented(noted) && !absl::IsCancelled(noted))
    warn_(StrCat("the backup is complete, but terrane status will not show it: ", MessageOf(noted)));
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
  v1::ReadChangesRequest request;
  request.set_limit(1);
  while (std::chrono::steady_clock::now() + kBetweenSignsOfLife < end) {
    if (!sleep(kBetweenSignsOfLife)) return false;
    // The next backup reports what fails here.
    if (request.resume_token().empty())
      request.set_resume_token(archive_->LastBase().value_or(v1::ArchivedBase()).resume_token());
    v1::ReadChangesResponse ignored;
    client_.Administer(request, &ignored, {.deadline = kBetweenSignsOfLife}).IgnoreError();
  }
  return sleep(std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now()));
}

absl::Status BackupMaker::ContinueBase(const v1::ArchivedBase& base) {
  if (base.from_ms() != 0 && !has_checked_files_) {
    absl::Status complete = CheckFilesExist(store_, base);
    if (absl::IsDataLoss(complete)) return absl::OutOfRangeError(complete.message());
    TERRANE_RETURN_IF_ERROR(complete);
    has_checked_files_ = true;
  }
  return AddChanges(/*tells=*/true);
}

absl::Status BackupMaker::AddChanges(bool tells) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ArchivedBase last, archive_->LastBase());
  TERRANE_RETURN_IF_ERROR(ArchiveChanges(client_, *archive_, last, call_, [&](int64_t changes) {
    changes_ += changes;
    return tells ? tell_(StrCat("archiving: ", Plural(changes_, "change"))) : absl::OkStatus();
  }));
  if (last.from_ms() != 0 || !extends_previous_) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(const v1::BackupArchive archive, archive_->Load());
  if (archive.bases_size() < 2) return absl::OkStatus();
  const absl::Status extended = ArchiveChanges(client_, *archive_, archive.bases(archive.bases_size() - 2), call_,
                                               [](int64_t) { return absl::OkStatus(); });
  extends_previous_ = !absl::IsOutOfRange(extended);
  return extends_previous_ ? extended : absl::OkStatus();
}

absl::Status BackupMaker::BeginBase(const v1::BackupArchive& archive) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesResponse opened, OpenChanges(client_, call_));
  const v1::ArchivedBase last = archive.bases().empty() ? v1::ArchivedBase() : *archive.bases().rbegin();
  // An unfinished base is of no use without its changes.
  const bool replaces = !archive.bases().empty() && last.from_ms() == 0;
  if (replaces) {
    TERRANE_RETURN_IF_ERROR(RemoveFiles(last, ArchiveFile::kDocuments, last.document_files()));
    TERRANE_RETURN_IF_ERROR(RemoveFiles(last, ArchiveFile::kPiece, last.pieces()));
    TERRANE_RETURN_IF_ERROR(RemoveFiles(last, ArchiveFile::kChanges, last.change_files()));
    TERRANE_RETURN_IF_ERROR(RemoveFiles(last, ArchiveFile::kCatalog, last.catalogs()));
  }
  TERRANE_RETURN_IF_ERROR(archive_->Change([&](v1::BackupArchive& changed) {
    if (replaces) changed.mutable_bases()->RemoveLast();
    v1::ArchivedBase& base = *changed.add_bases();
    base.set_number(last.number() + (replaces ? 0 : 1));
    base.set_resume_token(opened.resume_token());
  }));
  // A write from before the stream may still be in a shard's log. Reading the stream waits until it is applied, so the
  // copy cannot miss it.
  return AddChanges(/*tells=*/true);
}

// The copy may take longer than the cluster keeps its changes.
absl::StatusOr<v1::BackupManifest> BackupMaker::CopyWhileArchiving(const v1::ArchivedBase& base) {
  BaseProgress progress{.files = base.document_files()};
  for (uint32_t number = 1; number <= base.pieces(); ++number) {
    TERRANE_RETURN_IF_ERROR(
        ReadArchiveFile(store_, base, ArchiveFile::kPiece, number, &progress.pieces.emplace_back()).status());
  }
  const KeepPiece keep = [&](const v1::BackupManifest& piece, uint32_t files) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const v1::ArchivedBase stored, archive_->LastBase());
    TERRANE_RETURN_IF_ERROR(WriteArchiveFile(store_, base, ArchiveFile::kPiece, stored.pieces() + 1, piece).status());
    return archive_->ChangeLastBase([&](v1::ArchivedBase& changed) {
      changed.set_pieces(stored.pieces() + 1);
      changed.set_document_files(files);
    });
  };
  std::mutex mutex;
  std::condition_variable wake;
  bool copied = false;
  absl::Status failure;
  const auto sleep = [&](std::chrono::milliseconds length) {
    std::unique_lock lock(mutex);
    return !wake.wait_for(lock, length, [&] { return copied || !failure.ok(); });
  };
  std::thread follower([&] {
    while (Pause(kBetweenChangesOfABase, sleep)) {
      const absl::Status status = AddChanges(/*tells=*/false);
      std::lock_guard lock(mutex);
      if (!IsPassingBackupError(status)) failure = status;
    }
  });
  const Tell tell = [&](const std::string& line) {
    std::lock_guard lock(mutex);
    return failure.ok() ? tell_(line) : failure;
  };
  absl::StatusOr<v1::BackupManifest> manifest =
      WriteBase(client_, *archive_, FolderOfBase(base), std::move(progress), keep, call_, tell);
  {
    std::lock_guard lock(mutex);
    copied = true;
  }
  wake.notify_one();
  follower.join();
  return manifest;
}

absl::StatusOr<v1::BackupManifest> BackupMaker::FinishBase(const v1::ArchivedBase& base) {
  TERRANE_ASSIGN_OR_RETURN(v1::BackupManifest manifest, CopyWhileArchiving(base));
  TERRANE_RETURN_IF_ERROR(AddChanges(/*tells=*/true));
  const v1::Digest total = TotalOf(manifest);
  v1::ArchivedBase unfinished;
  TERRANE_RETURN_IF_ERROR(archive_->ChangeLastBase([&](v1::ArchivedBase& changed) {
    unfinished = changed;
    changed.set_from_ms(changed.until_ms());
    changed.set_documents(total.count());
    changed.set_bytes(total.bytes());
    changed.clear_pieces();
    changed.clear_document_files();
  }));
  absl::Status removed = RemoveFiles(base, ArchiveFile::kDocuments, unfinished.document_files(), manifest);
  if (removed.ok()) removed = RemoveFiles(base, ArchiveFile::kPiece, unfinished.pieces());
  if (!removed.ok()) warn_(StrCat("the backup is complete, but has files that it does not need: ", MessageOf(removed)));
  return manifest;
}

absl::Status BackupMaker::RemoveFiles(const v1::ArchivedBase& base, ArchiveFile kind, uint32_t count,
                                      const v1::BackupManifest& except) {
  std::set<std::string> needed;
  for (const v1::BackupManifest::File& file : except.files()) needed.insert(file.name());
  for (uint32_t number = 1; number <= count; ++number) {
    const std::string name = ArchiveFileName(kind, number);
    if (!needed.contains(name)) TERRANE_RETURN_IF_ERROR(archive_->Remove(FolderOfBase(base) + name));
  }
  return absl::OkStatus();
}

}  // namespace terrane::tools
