// Imports the documents of a file into a collection. Sends several batches at a time, and reports refused documents.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "document/shard_key.h"
#include "tools/formats/document_reader.h"
#include "tools/importer/import_point.h"

namespace terrane::tools {

// What happens to a document whose shard key and `_id` exist already in the collection.
enum class ImportMode {
  kInsert,  // it is refused
  kUpsert,  // it replaces the stored one; if the file has several, the last one counts
  kKeep,    // the stored one stays, even if it differs, and counts as unchanged
};

struct ImportOptions {
  std::string collection;
  document::ShardKeyPattern shard_key;  // of the collection
  bool has_collation = false;           // the collection
  ImportMode mode = ImportMode::kInsert;
  ImportPoint point;
  // This import resumes another one from `point`. A stored document that equals the one in the file counts as imported.
  bool resumed = false;
  bool allow_missing_key = false;
  int workers = 4;
  int64_t batch_documents = 1000;
  int64_t batch_bytes = 1 << 20;               // of the file's text
  std::chrono::milliseconds deadline{30'000};  // of one batch, all its attempts together
  std::function<bool()> interrupted = [] { return false; };
};

struct ImportProgress {
  int64_t documents = 0;  // stored
  int64_t bytes = 0;      // of their BSON
  int64_t refused = 0;
  int64_t unchanged = 0;  // how many of `documents` were stored before
  // This many documents from the beginning of the file are stored, or were reported as refused. A later import can
  // resume from here (ImportPoint::done).
  int64_t done = 0;
};

struct RefusedDocument {
  formats::DocumentPlace place;
  std::string why;   // names the place
  std::string text;  // from the file; BSON as extended JSON, or empty if it cannot be read
};

// Blocks until the import has ended. Calls `progress` now and then on the calling thread. Calls `refused` for each
// refused document, in the order of the file, on one thread at a time. kCancelled: interrupted; the running batches
// have ended. An error of the cluster, such as a missing collection or a batch that exceeds its deadline, or of the
// file ends the import. Documents that were acknowledged before stay stored. `last` gets the final progress.
absl::Status Import(client::Client& client, formats::DocumentReader& reader, const ImportOptions& options,
                    const std::function<void(const ImportProgress&)>& progress,
                    const std::function<void(const RefusedDocument&)>& refused, ImportProgress* last);

}  // namespace terrane::tools
