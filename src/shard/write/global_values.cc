#include "shard/write/global_values.h"

#include <algorithm>

#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::shard {

absl::StatusOr<std::vector<v1::GlobalValue>> TakenGlobalValues(const IndexesOfCopy* schema, const DocumentPlace& place,
                                                               std::optional<std::string_view> old,
                                                               std::string_view document) {
  std::vector<v1::GlobalValue> taken;
  if (schema == nullptr || schema->GlobalSince(v1::GlobalIndex::ANNOUNCED) == 0) return taken;
  const DocumentVersions versions(old, document);
  for (const CopyIndex& index : schema->indexes) {
    const v1::GlobalIndex& global = index.record.definition().global();
    if (global.stage() < v1::GlobalIndex::ANNOUNCED || (versions.changed && index.key->SeesNoChange(*versions.changed)))
      continue;
    document::IndexKey::Entries before;
    if (old) before = index.key->DeclaredEntriesOf(*old).value_or(before);
    absl::StatusOr<document::IndexKey::Entries> after = index.key->DeclaredEntriesOf(document);
    if (!after.ok()) return rpc::WithReason(Annotate(after.status(), index.Name()), v1::ErrorDetail::NOT_INDEXABLE);
    for (std::string& values : after->values) {
      if (std::ranges::binary_search(before.values, values)) continue;
      v1::GlobalValue& value = taken.emplace_back();
      value.set_entries(global.entries());
      value.set_values(std::move(values));
      value.mutable_shard_key()->assign(place.first);
      value.mutable_id()->assign(place.second);
    }
  }
  return taken;
}

}  // namespace terrane::shard
