// Reads a backup and checks its files, without a cluster. kNotFound: the store holds no finished backup. kDataLoss names a
// damaged file. kFailedPrecondition: a newer version has made it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/backup_archive.h"
#include "backup/restore_formers.h"
#include "backup/restore_part.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// What a restore brings into a cluster.
struct RestorePlan {
  int64_t moment_ms = 0;
  v1::ArchivedCatalog catalog;           // at that moment
  std::string folder;                    // of the copy
  v1::BackupManifest copy;               // without the collections that were dropped before the moment
  std::optional<v1::ArchivedBase> base;  // unset: a backup of format 1
  int64_t changes = 0;                   // up to the moment
  std::vector<std::string> warnings;
  bool is_proven = true;  // false: RestoreSettings::without_proof has let a collection pass that differs
  // The rest: in format 3.
  std::vector<v1::ShardFile> change_files;
  std::vector<v1::KeyMark> groups;        // the chunks that one shard has had are a group
  v1::CheckedFiles checked;               // tells for which groups a file has changes
  std::map<uint32_t, v1::Digest> proofs;  // by collection: of its documents at the moment
  FormerCollections formers;
  int64_t relayed_bytes = 0;  // see ShardJobs

  bool IsWrittenByShards() const { return base && tools::IsWrittenByShards(*base); }
  // The id under which the base has the collection's documents.
  uint32_t FirstIdOf(const v1::Collection& collection) const;
  // Whether the restore must reshard it: it had another key since the base, or ids that its collation may now take for equal.
  bool ChangesKey(const v1::Collection& collection) const;
  // Of all documents at the moment.
  v1::Digest Proof() const;
  // Names backup and moment in the setting restore.unfinished.
  std::string Mark() const;
};

// Checks files of shards in a base, as archive::CheckShardFiles does. Its last argument gets sizes.
using CheckFiles = std::function<absl::StatusOr<v1::CheckedFiles>(uint32_t base, v1::CheckFilesRequest,
                                                                  const std::function<absl::Status(int64_t)>&)>;

// Gets a catalog of the backup before any long work. If it is one from before the moment, that of the moment follows.
using Announce = std::function<absl::Status(const v1::Catalog&)>;

// Plans the restore of a moment, and checks the files that it needs. Without `moment_ms`, it is the moment of `mark` if that
// names this backup, and otherwise the last one. kInvalidArgument: the backup does not cover the moment, or
// lacks the part then.
absl::StatusOr<RestorePlan> PlanRestore(const BackupStore& store, std::optional<int64_t> moment_ms,
                                        const std::string& mark, const RestoredPart& part, const CheckFiles& check,
                                        const Announce& announce, const Tell& tell);

// Checks the files of all finished bases. Returns the plan for the last moment. Without `check`, this process reads them all.
absl::StatusOr<RestorePlan> VerifyBackupFiles(const BackupStore& store, const Tell& tell, CheckFiles check = nullptr);

}  // namespace terrane::tools
