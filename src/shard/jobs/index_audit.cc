#include "shard/jobs/index_audit.h"

#include <map>

#include "common/status.h"
#include "shard/read/index_lookup.h"
#include "storage/digest.h"

namespace terrane::shard {
namespace {

void AddEntry(std::string_view values, std::string_view shard_key, std::string_view id, storage::Digest* sum) {
  sum->Add(storage::HashDocument(shard_key, id, values), values.size());
}

}  // namespace

absl::StatusOr<std::string> CompareIndexes(const Core& core, const CallState& call, const storage::ReadView& view,
                                           CopyId copy, const KeyRange& range) {
  TERRANE_ASSIGN_OR_RETURN(const auto indexes, IndexesIn(core, view, copy));
  if (indexes == nullptr) return std::string();
  std::map<uint32_t, storage::Digest> needed;
  size_t visited = 0;
  const auto check = [&] { return ++visited % kCheckEvery == 0 ? call.Check(*core.clock) : absl::OkStatus(); };
  auto document = view.Documents(copy, range, /*for_scan=*/true);
  for (; document->Valid(); document->Next()) {
    TERRANE_RETURN_IF_ERROR(check());
    for (const CopyIndex& index : indexes->indexes) {
      if (!index.HasAll()) continue;
      const auto entries = index.key->EntriesOf(document->document());
      if (!entries.ok()) return StrCat(index.Name(), ": ", MessageOf(entries.status()));
      for (const std::string& values : entries->values) {
        AddEntry(values, document->shard_key(), document->id(), &needed[index.id()]);
      }
    }
  }
  TERRANE_RETURN_IF_ERROR(document->status());
  for (const CopyIndex& index : indexes->indexes) {
    if (!index.HasAll()) continue;
    storage::Digest stored;
    auto entry = view.IndexEntries(copy, index.id(), KeyRange());
    for (; entry->Valid(); entry->Next()) {
      TERRANE_RETURN_IF_ERROR(check());
      if (range.Contains(entry->shard_key())) AddEntry(entry->values(), entry->shard_key(), entry->id(), &stored);
    }
    TERRANE_RETURN_IF_ERROR(entry->status());
    if (stored != needed[index.id()]) {
      return StrCat("the ", index.Name(), " has ", stored.count, " entries, and the documents need ",
                    needed[index.id()].count, stored.count == needed[index.id()].count ? " others" : "");
    }
  }
  return std::string();
}

}  // namespace terrane::shard
