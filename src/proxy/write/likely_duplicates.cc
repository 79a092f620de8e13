#include "proxy/write/likely_duplicates.h"

#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "proxy/global/entries.h"

namespace terrane::proxy {
namespace {

Task<> AddDuplicatesInIndex(const WriteContext& context, std::shared_ptr<const OpenGlobalIndex> index,
                            std::span<Write* const> inserts, std::set<const Write*>* duplicates) {
  absl::flat_hash_map<std::string, const Write*> first_with;
  for (const Write* const insert : inserts) {
    std::vector<WantedEntry> wanted;
    if (!AddWantedEntries(index, insert->statement.update(), {}, &wanted).ok()) duplicates->insert(insert);
    for (const WantedEntry& one : wanted) {
      if (!first_with.try_emplace(one.entry.name, insert).second) duplicates->insert(insert);
    }
  }
  std::vector<std::string_view> names;
  names.reserve(first_with.size());
  for (const auto& [name, insert] : first_with) names.push_back(name);
  std::ranges::sort(names);
  TERRANE_CO_ASSIGN_OR_RETURN(const auto by_name, co_await ReadEntries(context, *index, names));
  std::vector<routing::GlobalEntry> entries;
  entries.reserve(by_name.size());
  for (const auto& [name, entry] : by_name) entries.push_back(entry);
  TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<std::string> keys, co_await FindHolders(context, *index, entries));
  for (size_t i = 0; i < entries.size(); ++i) {
    if (!keys[i].empty()) duplicates->insert(first_with[entries[i].name]);
  }
  co_return absl::OkStatus();
}

}  // namespace

Task<std::set<const Write*>> FindLikelyDuplicates(const WriteContext& context, std::span<Write* const> inserts) {
  std::set<const Write*> duplicates;
  absl::flat_hash_set<std::string_view> ids;
  for (const Write* const insert : inserts) {
    if (!ids.insert(insert->statement.id()).second) duplicates.insert(insert);
  }
  for (const std::shared_ptr<const OpenGlobalIndex>& index : context.collection->global_indexes)
    (co_await AddDuplicatesInIndex(context, index, inserts, &duplicates)).IgnoreError();
  co_return duplicates;
}

}  // namespace terrane::proxy
