// The writes by which $merge brings one result into its target. Pure.
//
// Each write is atomic, so pipelines that merge into the same documents at the same time lose no change.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/expression/expression.h"
#include "document/pipeline/output.h"
#include "document/shard_key.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::proxy {

// The paths that identify a document of a collection: `_id` and the shard key.
std::vector<std::string> IdentifyingPaths(const document::ShardKeyPattern& pattern);
// Whether no two documents have the same values at these paths, because of this index.
bool MakesUnique(const v1::Index& index, const std::vector<std::string>& paths);

absl::Status CheckCollationOfOutput(const query::Output& output, document::Collation of_pipeline,
                                    document::Collation of_source);

class MergedResult {
 public:
  // `output` must outlive this object. kInvalidArgument: the result lacks a value for a path of `on`.
  static absl::StatusOr<MergedResult> Make(const query::Output* output, const std::vector<std::string>& on,
                                           std::string result);

  // Equal for results that have the same match.
  const std::string& key() const { return key_; }

  absl::StatusOr<v1::BulkOperation> NextWrite(document::Evaluation* evaluation) const;
  // Takes the outcome of that write. False: another one is needed.
  absl::StatusOr<bool> IsDoneAfter(const v1::BulkResult& outcome);

 private:
  const query::Output* output_ = nullptr;
  std::string result_;
  std::string filter_;
  std::string key_;
  // An update cannot insert the result unchanged. So an insert follows if it has found no match, and a second
  // update if another writer has inserted the match meanwhile.
  bool inserts_ = false;
  absl::Status duplicate_;  // why the insert has failed
};

}  // namespace terrane::proxy
