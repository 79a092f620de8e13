// Writes the documents and the changes of a backup into collections that exist and have no unique indexes, except on `_id`.
// Both functions may be repeated.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "backup/backup_folder.h"
#include "client/client.h"
#include "document/collation.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// Inserts the documents of these files. Those that exist stay as they are. `inserted` gets the size of each batch, on any
// thread, one call at a time. Its error ends the call.
absl::Status InsertSavedDocuments(client::Client& client, const std::string& collection,
                                  std::vector<BackupFileReader> files, bool in_order, const client::CallOptions& call,
                                  const std::function<absl::Status(int64_t)>& inserted);

struct RestoredCollection {
  std::string name;
  bool is_capped = false;
  // What it has during the restore. It keeps `_id` unique under this collation.
  document::Collation collation;
};

// Leaves each document as its last change in the file has left it, whatever it was before. `collections` has them by
// their ids in the backup; changes of others are skipped.
absl::Status ApplySavedChanges(client::Client& client, const std::map<uint32_t, RestoredCollection>& collections,
                               const v1::ArchivedChanges& file, const client::CallOptions& call);

// For a capped collection, whose digest depends on keys that the shard has given. kDataLoss: it does not have exactly these
// documents, in this order.
absl::Status CompareInOrder(client::Client& client, const std::string& collection, std::vector<BackupFileReader> files);

}  // namespace terrane::tools
