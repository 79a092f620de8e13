#include "shard/state/unique_check.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "shard/state/change_effects.h"
#include "shard/state/prepared.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// The last change of each document. All take effect at once, so the other documents of a write count as they will be.
using Documents = std::map<DocumentPlace, const v1::Change*>;

// Of one document in one index.
struct Lookup {
  bool is_indexable = true;
  bool is_kept = false;  // the stored document has the same entries, so it duplicates no other stored one
  std::vector<std::string> values;
  std::vector<std::string> tolerated;
  std::optional<size_t> first_stored;  // of the values that a document outside of the write has
  std::vector<uint64_t> holders;       // for a piece, in the place of first_stored

  bool IsTolerated(size_t i) const { return std::ranges::binary_search(tolerated, values[i]); }
};

absl::StatusOr<std::vector<Lookup>> LookUp(const EffectSource& source, CopyId copy,
                                           const std::vector<const CopyIndex*>& unique, const Documents& documents,
                                           const v1::Change& change, bool is_piece) {
  std::optional<std::string> old;
  if (!change.added()) {
    TERRANE_ASSIGN_OR_RETURN(old, source.batch->GetDocument(copy, change.shard_key(), change.id()));
  }
  const DocumentVersions versions(old, change.document());
  std::vector<Lookup> lookups;
  for (const CopyIndex* const index : unique) {
    Lookup& lookup = lookups.emplace_back();
    lookup.is_kept = index->Keeps(versions);
    if (lookup.is_kept && documents.size() == 1 && !is_piece) continue;
    auto entries = index->key->EntriesOf(change.document());
    lookup.is_indexable = entries.ok();
    if (entries.ok()) lookup.values = std::move(entries->values);
    lookup.tolerated = index->ToleratedValues(old);
    for (size_t i = 0; i < lookup.values.size() && !lookup.is_kept && !lookup.first_stored; ++i) {
      if (lookup.IsTolerated(i)) continue;
      TERRANE_ASSIGN_OR_RETURN(const auto others, source.batch->FindIndexed(copy, index->prefix(), lookup.values[i]));
      for (const auto& [shard_key, id] : others) {
        if (documents.contains({shard_key, id}) || source.ownership->At(copy, shard_key) == nullptr) continue;
        if (is_piece) lookup.holders.push_back(DocumentLatch(copy, shard_key, id));
        if (!is_piece) lookup.first_stored = i;
      }
    }
  }
  return lookups;
}

}  // namespace

absl::StatusOr<UniqueCheck> CheckUniqueValues(const EffectSource& source, const v1::WriteEntry& write, bool is_piece) {
  const CopyId copy(write.copy_id());
  const IndexesOfCopy* const indexes = source.indexes->Find(copy);
  UniqueCheck check;
  if (indexes == nullptr || !indexes->ChecksUnique()) return check;
  std::vector<const CopyIndex*> unique;
  for (const CopyIndex& index : indexes->indexes) {
    if (index.ChecksUnique()) unique.push_back(&index);
  }
  Documents documents;
  for (const v1::Change& change : write.changes()) {
    if (WritesDocument(change)) documents[{change.shard_key(), change.id()}] = &change;
  }
  std::vector<const v1::Change*> stored;
  for (const auto& [place, change] : documents) {
    if (!change->document().empty()) stored.push_back(change);
  }
  std::vector<absl::StatusOr<std::vector<Lookup>>> lookups(stored.size());
  source.ForEach(stored.size(),
                 [&](size_t i) { lookups[i] = LookUp(source, copy, unique, documents, *stored[i], is_piece); });
  for (const auto& of_document : lookups) TERRANE_RETURN_IF_ERROR(of_document.status());

  for (size_t u = 0; u < unique.size(); ++u) {
    absl::flat_hash_map<std::string_view, bool> taken;  // true: by a document that may share the value
    for (size_t d = 0; d < stored.size(); ++d) {
      const Lookup& lookup = (*lookups[d])[u];
      // The leader has checked the document before it knew the index. Below that level, the index fails.
      if (!lookup.is_indexable && source.feature_level >= kSortedIndexesLevel) {
        check.refusal = CheckIndexable(indexes, stored[d]->document());
        return check;
      }
      check.holders.insert(check.holders.end(), lookup.holders.begin(), lookup.holders.end());
      for (size_t i = 0; i < lookup.values.size(); ++i) {
        const bool is_tolerated = lookup.IsTolerated(i);
        const auto [first, is_first] = taken.try_emplace(lookup.values[i], is_tolerated);
        const bool is_twice = !is_first && !(is_tolerated && first->second);
        if (is_twice || lookup.first_stored == i) check.refusal = DuplicateValues(*unique[u], lookup.values[i]);
        if ((!lookup.is_kept && !is_tolerated) || is_piece)
          check.values.push_back(UniqueValueName(copy, unique[u]->id(), lookup.values[i]));
        if (!check.refusal.ok()) return check;
      }
    }
  }
  return check;
}

void AddUniqueReads(CopyId copy, const IndexesOfCopy& indexes, std::optional<std::string_view> old,
                    std::string_view document, storage::PrefetchList* list) {
  if (document.empty()) return;
  const DocumentVersions versions(old, document);
  for (const CopyIndex& index : indexes.indexes) {
    if (!index.ChecksUnique() || index.Keeps(versions)) continue;
    const auto entries = index.key->EntriesOf(document);
    if (!entries.ok()) continue;
    for (const std::string& values : entries->values) list->AddIndexed(copy, index.prefix(), values);
  }
}

}  // namespace terrane::shard
