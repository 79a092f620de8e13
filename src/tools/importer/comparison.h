// Compares the documents of two collections, which may come in any order, by a 64-bit hash of their bytes. Only the
// position of `_id` does not count. Not thread-safe. Uses memory and files as TallyTable does.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "document/filter.h"
#include "document/shard_key.h"
#include "terrane/v1/cluster.pb.h"
#include "tools/importer/tally_table.h"

namespace terrane::tools {

enum class Difference {
  kMissing,  // only in the source
  kExtra,    // only in the target
  kDifferent,
  kExpired,  // only on one side, and a TTL index may have deleted it on the other
};

class Comparison {
 public:
  // `key` is BSON with the `_id` and the fields of the shard key.
  using Visitor = std::function<absl::Status(Difference, std::string_view key)>;

  // `shard_key` is that of the target. The TTL indexes among `indexes` decide when a document expires.
  Comparison(const document::ShardKeyPattern& shard_key, const std::vector<v1::Index>& indexes, TallyTable table);

  // Also takes documents that Terrane would refuse.
  absl::Status AddSource(std::string_view bson);
  absl::Status AddTarget(std::string_view bson);
  // Visits each difference, until `visit` fails. Call it once.
  absl::Status Finish(int64_t now_ms, const Visitor& visit);

 private:
  struct Expiry {
    std::string path;
    int64_t after_ms = 0;
    document::Filter filter;
  };

  std::string KeyOf(std::string_view bson) const;
  int64_t ExpiresAt(std::string_view bson) const;

  std::vector<std::string> paths_;
  std::vector<Expiry> expiries_;
  TallyTable table_;
};

}  // namespace terrane::tools
