// Tells the cluster what an archive has, for its status and so that the shards can forget these changes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/client.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// Without the bases that `keep` is about to remove. Empty: no base is finished. Pure.
v1::ArchiveRecord::Content ContentOf(const v1::BackupArchive& archive, std::optional<std::chrono::milliseconds> keep);

// "from TIME to TIME": the last time between two finished bases that neither covers. Empty: there is none. Pure.
std::string LastGapOf(const v1::BackupArchive& archive);

// The beginning of a text, as UTF-8. An error may quote other bytes, which a request cannot carry.
std::string TextForCluster(std::string_view text);

// Needs feature level 21.
absl::Status SendNote(client::Client& client, const v1::ArchiveNote& note, const client::CallOptions& call);
// What a cluster of any level takes.
absl::Status NoteMoments(client::Client& client, const std::string& place, int64_t from_ms, int64_t until_ms,
                         const client::CallOptions& call);

}  // namespace terrane::tools
