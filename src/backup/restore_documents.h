// Writes the documents and the changes of a backup into collections that exist and have no unique indexes. Both functions
// may be repeated.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/backup_folder.h"
#include "client/client.h"
#include "terrane/v1/backup_archive.pb.h"

namespace terrane::tools {

// Inserts the documents of these files. Those that exist stay as they are. `inserted` gets the size of each batch, on any
// thread, one call at a time. Its error ends the call.
absl::Status InsertSavedDocuments(client::Client& client, const std::string& collection,
                                  std::vector<BackupFileReader> files, bool in_order, const client::CallOptions& call,
                                  const std::function<absl::Status(int64_t)>& inserted);

// Leaves each document as its last change in the file has left it, whatever it was before. `names` has the collections by
// their ids in the backup; changes of others are skipped.
absl::Status ApplySavedChanges(client::Client& client, const std::map<uint32_t, std::string>& names,
                               const std::set<uint32_t>& capped, const v1::ArchivedChanges& file,
                               const client::CallOptions& call);

// For a capped collection, whose digest depends on keys that the shard has given. kDataLoss: it does not have exactly these
// documents, in this order.
absl::Status CompareInOrder(client::Client& client, const std::string& collection, std::vector<BackupFileReader> files);

}  // namespace terrane::tools
