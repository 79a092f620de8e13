#include "backup/restore_spread.h"

#include "common/base/status.h"
#include "document/schema_specs.h"
#include "document/shard_key.h"

namespace terrane::tools {

std::vector<v1::Index> IndexesToRestore(const v1::Collection& saved) {
  const auto pattern = document::ShardKeyPattern::Parse(saved.shard_key());
  const bool is_hashed = pattern.ok() && pattern->is_spread();
  const std::string& collation = saved.options().collation();
  // A resharding may have added it, or made it unique, for the next key.
  const bool has_foreign_ids =
      (saved.unsharded() || saved.spread()) && collation.empty() && !saved.options().has_capped_bytes();
  std::vector<v1::Index> indexes;
  for (const v1::Index& index : saved.indexes()) {
    const bool is_replaced = index.name() == "_id_" && (is_hashed || (has_foreign_ids && index.unique()));
    if (index.state() != v1::Index::FAILED && !is_replaced) indexes.push_back(index);
  }
  if (!is_hashed) return indexes;
  v1::Index& of_ids = indexes.emplace_back(document::IdIndex(collation));
  of_ids.set_unique(pattern->is_spread_by_field() || !collation.empty());
  return indexes;
}

absl::Status AllowRestoredArrays(client::Client& client, const v1::Collection& saved, const client::CallOptions& call) {
  const auto pattern = document::ShardKeyPattern::Parse(saved.shard_key());
  if (!pattern.ok() || !pattern->is_spread_by_field()) return absl::OkStatus();
  // Arrays have the smallest keys.
  TERRANE_ASSIGN_OR_RETURN(const auto first,
                           client.Find(saved.name(), {.limit = 1, .ordered = true, .hint = "$natural"})->Next());
  if (!first || !pattern->EncodeWithNulls(*first).value_or("").starts_with(document::kHashOfArrays))
    return absl::OkStatus();
  v1::ConfigureCollectionRequest request;
  v1::ConfigureCollectionResponse response;
  request.set_name(saved.name());
  request.set_allows_arrays(true);
  return client.Administer(request, &response, call);
}

}  // namespace terrane::tools
