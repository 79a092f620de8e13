#include "shard/read/copy_schema.h"

#include <algorithm>

#include "common/base/status.h"
#include "document/validate.h"
#include "migration/ownership/state_records.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

absl::StatusOr<document::ShardKeyPattern> PatternOf(const Ownership& ownership, CopyId copy) {
  const auto chunks = ownership.OfCopy(copy);
  if (chunks.empty()) return Unavailable("the copy is no longer on this shard");
  if (chunks.front()->shard_key.empty()) return document::ShardKeyPattern();
  return document::ShardKeyPattern::Parse(chunks.front()->shard_key);
}

absl::StatusOr<document::ShardKeyPattern> PatternOf(const Core& core, CopyId copy) {
  return PatternOf(*core.applier->View(), copy);
}

absl::StatusOr<CollectionId> CollectionOf(const Core& core, CopyId copy) {
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  const auto chunks = ownership->OfCopy(copy);
  if (chunks.empty()) return Unavailable("the copy is no longer on this shard");
  return chunks.front()->collection;
}

absl::StatusOr<std::shared_ptr<const IndexesOfCopy>> IndexesIn(const Core& core, const storage::ReadView& view,
                                                               CopyId copy, std::optional<uint64_t> changes_before) {
  std::shared_ptr<const IndexesOfCopy> latest = core.applier->IndexesOf(copy);
  if (latest == nullptr || latest->indexes.empty()) return nullptr;
  if (changes_before && *changes_before == core.applier->IndexChanges() && *changes_before % 2 == 0) return latest;
  TERRANE_ASSIGN_OR_RETURN(const auto record, view.GetState(IndexesRecord(copy)));
  if (!record) return nullptr;
  if (*record == latest->saved) return latest;
  return ParseIndexes(*record);
}

absl::Status SetUsableIndexes(const IndexesOfCopy* indexes, std::string_view hint, const v1::SearchOptions& options,
                              document::Collation asked, search::Schema* schema) {
  schema->indexes.clear();
  schema->forced = false;
  const std::string_view name = options.hint_name().empty() ? hint : options.hint_name();
  const bool has_key = !options.hint_key().empty() && document::ValidateStructure(options.hint_key()).ok();
  const document::ValueView key =
      has_key ? document::ValueView(document::Type::kDocument, options.hint_key()) : document::ValueView();
  const std::span<const CopyIndex> all = indexes != nullptr ? indexes->indexes : std::span<const CopyIndex>();
  const CopyIndex* with_key = nullptr;
  if (name.empty() && has_key && indexes != nullptr) {
    TERRANE_ASSIGN_OR_RETURN(with_key, indexes->FindByKey(key, /*needs_one=*/options.in_index_order()));
  }
  const auto hinted = std::ranges::find_if(all, [&](const CopyIndex& index) {
    return name.empty() ? &index == with_key : index.record.definition().name() == name;
  });
  const auto add = [&](const CopyIndex& listed) {
    const CopyIndex& index = indexes->WithIcuOf(listed, asked);
    if (!listed.IsVariant() && index.HasAll() && (!index.record.definition().hidden() || !options.entry().empty()))
      schema->indexes.push_back({index.record.definition().name(), index.prefix(), index.key, index.array_fields(),
                                 index.id(), index.types()});
  };
  if (name == "$natural") {
    // In a collection that is spread by a hash, only this index has the natural order.
    for (const CopyIndex& index : all) {
      if (index.record.definition().ends_with_id() && index.record.definition().name() == "_id_") add(index);
    }
    return absl::OkStatus();
  }
  if (hinted != all.end() && hinted->HasAll()) {
    add(*hinted);
    schema->forced = options.of_driver() && !schema->indexes.empty();
    return absl::OkStatus();
  }
  if (!hint.empty()) {
    const char* const why = hinted == all.end() ? "there is no index" : "this index is not complete yet:";
    return rpc::WithReason(InvalidArgument("hint: ", why, " \"", hint, "\""), v1::ErrorDetail::BAD_FILTER);
  }
  // The documents themselves stand for the index on `_id`.
  if (name != "_id_") std::ranges::for_each(all, add);
  return absl::OkStatus();
}

absl::StatusOr<ChunksSize> SizeOfChunks(const storage::ReadView& view, CopyId copy,
                                        const std::vector<KeyRange>& ranges) {
  TERRANE_ASSIGN_OR_RETURN(const Ownership ownership, LoadOwnership(view, copy));
  return SizeOfChunks(ownership, copy, ranges);
}

ChunksSize SizeOfChunks(const Ownership& ownership, CopyId copy, const std::vector<KeyRange>& ranges) {
  ChunksSize sum;
  for (const OwnedChunk* chunk : ownership.OfCopy(copy)) {
    const auto range = std::ranges::partition_point(
        ranges, [&](const KeyRange& one) { return one.max && *one.max <= chunk->range.min; });
    if (range == ranges.end() || !range->Overlaps(chunk->range)) continue;
    sum.exact = sum.exact && range->Contains(chunk->range);
    sum.size.documents += chunk->digest.documents.count;
    sum.size.bytes += chunk->digest.documents.bytes;
  }
  return sum;
}

}  // namespace terrane::shard
