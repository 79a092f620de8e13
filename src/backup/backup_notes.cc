#include "backup/backup_notes.h"

#include "backup/backup_archive.h"
#include "backup/backup_prune.h"
#include "common/base/utf8.h"
#include "document/utf8.h"

namespace terrane::tools {

v1::ArchiveRecord::Content ContentOf(const v1::BackupArchive& archive, std::optional<std::chrono::milliseconds> keep) {
  v1::ArchiveRecord::Content content;
  int last = archive.bases_size() - 1;
  if (last >= 0 && archive.bases(last).from_ms() == 0) --last;
  if (last < 0) return content;
  const v1::ArchivedBase& base = archive.bases(last);
  content.set_from_ms(base.from_ms());
  content.set_until_ms(base.until_ms());
  content.set_base(base.number());
  content.set_base_from_ms(base.from_ms());
  content.set_base_changes(base.changes());
  const int outdated = keep ? static_cast<int>(OutdatedBases(archive, *keep).size()) : 0;
  for (int i = last - 1; i >= outdated && archive.bases(i).until_ms() + 1 >= content.from_ms(); --i)
    content.set_from_ms(archive.bases(i).from_ms());
  return content;
}

std::string LastGapOf(const v1::BackupArchive& archive) {
  for (int i = archive.bases_size() - 1; i > 0; --i) {
    const int64_t before_ms = archive.bases(i - 1).until_ms();
    if (archive.bases(i).from_ms() > before_ms + 1)
      return StrCat("from ", MomentText(before_ms), " to ", MomentText(archive.bases(i).from_ms()));
  }
  return "";
}

std::string TextForCluster(std::string_view text) {
  constexpr size_t kLongestTextForCluster = 2000;
  return EscapeBrokenUtf8(std::string(document::Utf8Prefix(text, kLongestTextForCluster)));
}

absl::Status SendNote(client::Client& client, const v1::ArchiveNote& note, const client::CallOptions& call) {
  v1::NoteBackupRequest request;
  v1::NoteBackupResponse response;
  *request.mutable_note() = note;
  return client.Administer(request, &response, call);
}

absl::Status NoteMoments(client::Client& client, const std::string& place, int64_t from_ms, int64_t until_ms,
                         const client::CallOptions& call) {
  v1::NoteBackupRequest request;
  v1::NoteBackupResponse response;
  request.mutable_backup()->set_place(place);
  request.mutable_backup()->set_from_ms(from_ms);
  request.mutable_backup()->set_until_ms(until_ms);
  return client.Administer(request, &response, call);
}

}  // namespace terrane::tools
