// What the records of backup archives say (docs/internals/backups.md). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

// By their places.
using Archives = std::map<std::string, v1::ArchiveRecord, std::less<>>;

inline constexpr std::string_view kBackupJobPrefix = "backup:";
inline constexpr uint32_t kMostContinuousBackups = 16;

// Whether a schedule or a command is expected to add to the archive again and again.
inline bool IsContinuous(const v1::ArchiveRecord& archive) {
  return archive.number() != 0;
}

inline bool IsRunByProxies(const v1::ArchiveRecord& archive) {
  return archive.has_schedule() && !archive.paused();
}

inline std::string JobIdOf(const v1::ArchiveRecord& archive) {
  return StrCat(kBackupJobPrefix, archive.number());
}

// The shards keep the changes after this time. 0: no backup needs them.
inline int64_t ArchivedByAll(const Archives& archives) {
  int64_t earliest = 0;
  for (const auto& [place, archive] : archives) {
    if (IsContinuous(archive))
      earliest = earliest == 0 ? archive.archived_ms() : std::min(earliest, archive.archived_ms());
  }
  return earliest;
}

}  // namespace terrane::metadata
