// Finds the documents of closed chunks whose `_id` or unique value a newer document in another chunk has by now.
//
// The writes since the loss say which values may be affected. Only if a closed chunk has one of them are the other chunks read.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "backup/closed_chunks.h"
#include "cluster/routing/unique_values.h"

namespace terrane::tools {

struct OutdatedDocument {
  v1::Chunk chunk;
  std::string document;
  std::string index;  // its name
};

// For one collection. Not thread-safe.
class DuplicateSearch {
 public:
  // `checked` are those of the closed chunks in `losses` that may lose documents.
  static absl::StatusOr<DuplicateSearch> Of(const v1::Collection& collection, const v1::Catalog& catalog,
                                            const v1::ListLossesResponse& losses,
                                            const std::vector<ClosedChunk>& checked);

  // False: the shard key alone keeps all values unique.
  bool is_needed() const { return !wanted_.indexes().empty() && chunks_.size() > 1; }
  // A write since the oldest of the checked chunks.
  void Note(const v1::ShardChangeFile::Change& change);
  // The shard's writes since then are unknown.
  void SuspectShard(const std::string& shard);
  // Blocks. kAborted: a chunk has moved.
  absl::StatusOr<std::vector<OutdatedDocument>> Find(client::Client& client, const client::CallOptions& call);

 private:
  struct Standing {
    int64_t complete_ms = INT64_MAX;  // of a chunk that serves
    bool is_checked = false;
    bool is_suspect = false;  // any of its documents may be newer than the checked chunks
  };
  using Hints =
      std::vector<std::pair<uint64_t, uint32_t>>;  // the hash of a value, and the place of a chunk that may have it

  void AddHints(size_t place, std::string_view document, bool has_new_key);
  absl::Status Compare(client::Client& client, std::span<const Hints::value_type> hints,
                       const client::CallOptions& call, std::map<std::pair<size_t, std::string>, size_t>* outdated);

  v1::WantedValues wanted_;
  routing::UniqueValues values_;
  bool ends_with_plain_id_ = false;  // the last index is `_id`, and chunks may share one of its values
  int64_t since_ms_ = INT64_MAX;
  std::vector<v1::Chunk> chunks_;  // that have their documents, in the order of their keys
  std::vector<Standing> standings_;
  Hints hints_;
};

}  // namespace terrane::tools
