#include "backup/base_recorder.h"

#include <algorithm>

#include "backup/backup_archive.h"
#include "backup/change_reader.h"

namespace terrane::tools {

absl::StatusOr<v1::ReadChangesResponse> OpenChanges(client::Client& client, const client::CallOptions& call) {
  return ReadPageOfChanges(client, {}, call);
}

absl::StatusOr<int64_t> BaseRecorder::SaveCatalog() {
  v1::ArchivedCatalog saved;
  TERRANE_RETURN_IF_ERROR(client_.Administer(v1::GetCatalogRequest(), saved.mutable_catalog(), call_));
  TERRANE_ASSIGN_OR_RETURN(const v1::ListShardsResponse shards, client_.ListShards(call_));
  for (const v1::Shard& shard : shards.shards()) {
    if (!shard.tags().empty()) *(*saved.mutable_tags())[shard.name()].mutable_tags() = shard.tags();
  }
  const uint32_t crc = ChecksumOfMessage(saved);
  TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesResponse now, OpenChanges(client_, call_));
  saved.set_time(now.complete_time());
  if (base_.catalogs() == 0 || crc != base_.catalog_crc32c()) {
    const uint32_t number = base_.catalogs() + 1;
    TERRANE_RETURN_IF_ERROR(WriteArchiveFile(archive_, base_, ArchiveFile::kCatalog, number, saved).status());
    TERRANE_RETURN_IF_ERROR(Record([&](v1::ArchivedBase& base) {
      base.set_catalogs(number);
      base.set_catalog_crc32c(crc);
    }));
  }
  return WallOfHybrid(saved.time()).count();
}

absl::Status BaseRecorder::SaveChanges(v1::ArchivedChanges* file, int64_t until_ms, const Count& count) {
  uint32_t crc = base_.changes_crc32c();
  uint32_t files = base_.change_files();
  if (file->changes_size() + file->shard_files_size() + file->catalog_size() > 0) {
    file->set_previous_crc32c(crc);
    TERRANE_ASSIGN_OR_RETURN(crc, WriteArchiveFile(archive_, base_, ArchiveFile::kChanges, ++files, *file));
  }
  return Record([&](v1::ArchivedBase& base) {
    base.set_change_files(files);
    base.set_changes_crc32c(crc);
    base.set_until_ms(std::max(base.until_ms(), until_ms));
    count(base);
  });
}

absl::Status BaseRecorder::Record(const Count& change) {
  return archive_.Change([&](v1::BackupArchive& archive) {
    for (v1::ArchivedBase& base : *archive.mutable_bases()) {
      if (base.number() != base_.number()) continue;
      change(base);
      base_ = base;
    }
  });
}

}  // namespace terrane::tools
