// Copies one collection of a MongoSource with its indexes, and compares both sides.
//
// A copy keeps no state. It reads the source in natural order, which needs neither an index nor `_id`s of one type. If
// the target has N documents, it resumes a little before the N-th. That is only a guess, because the order may have
// changed. So if the comparison then misses documents, the copy runs once more from the beginning.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "common/base/progress.h"
#include "tools/importer/importer.h"
#include "tools/importer/mongo_source.h"

namespace terrane::tools {

struct CopyOptions {
  ImportOptions import;  // mode, workers, deadline and interrupted count
  bool compare_only = false;
  int64_t named = 20;  // at most this many documents of each kind are named
};

struct NamedDocuments {
  int64_t count = 0;
  std::vector<std::string> names;  // of the first ones
};

struct CopyResult {
  bool created = false;
  bool compared = false;  // false: it is a view, or the whole collection is in `not_copied`
  int64_t written = 0;    // documents that this run has inserted or replaced
  int64_t indexes = 0;    // of the source that are ready in the target
  int64_t source_documents = 0;
  int64_t expired = 0;
  NamedDocuments missing, extra, different;    // named by their keys, as JSON
  NamedDocuments refused;                      // named by a sentence with the reason
  std::vector<std::string> not_copied, notes;  // see SourceSchema

  int64_t differences() const { return missing.count + extra.count + different.count; }
};

// Blocks until it is done. Never changes the source, and deletes nothing. kCancelled: interrupted.
absl::StatusOr<CopyResult> CopyCollection(MongoSource& source, const SourceCollection& collection,
                                          client::Client& target, const CopyOptions& options, ProgressLine& progress);

}  // namespace terrane::tools
