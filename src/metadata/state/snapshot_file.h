// The file that holds the metadata state, on disk and in checkpoints.
//
// Format, all numbers little endian:
//   "TERRMETA"  8 bytes
//   version     4 bytes, 1
//   applied     8 bytes, position of the last log entry whose effect the state contains
//   length      8 bytes, of the payload
//   payload     a serialized v1::MetadataState
//   checksum    8 bytes, XXH3-64 of everything before
#pragma once

#include <filesystem>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

inline constexpr std::string_view kSnapshotFileName = "metadata.snapshot";
inline constexpr uint32_t kSnapshotVersion = 1;

struct Snapshot {
  Position applied;
  v1::MetadataState state;
};

// Replaces the file. Durable on return. After a crash there is either the old file or the new one, complete: the new
// one is written under another name, synced and renamed, and the directory is synced.
absl::Status WriteSnapshotFile(const std::filesystem::path& file, const Snapshot& snapshot);

// kNotFound: there is no such file. kDataLoss: it is damaged; the message names the place. kFailedPrecondition: a newer
// version has written it.
absl::StatusOr<Snapshot> ReadSnapshotFile(const std::filesystem::path& file);

}  // namespace terrane::metadata
