#include "document/pipeline/lookup_candidates.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "document/pipeline/field_path.h"

namespace terrane::query {

LookupCandidates::LookupCandidates(const std::vector<LookupKey>& keys, RunState* state)
    : collation_(state->collation()), held_(state) {
  // For a filter, a number in a path can name an element and a field at once. A table does not follow that.
  for (const LookupKey& key : keys)
    tables_.push_back({.path = HasNumericComponent(key.path) ? std::string_view() : key.path});
}

void LookupCandidates::Add(std::string document) {
  held_.Add(static_cast<int64_t>(sizeof(std::string) + document.size()));
  documents_.push_back(std::move(document));
  for (Table& table : tables_) {
    if (!table.path.empty()) AddTo(&table);
  }
}

void LookupCandidates::AddTo(Table* table) {
  // null also matches where the path leads to nothing, perhaps in one element of an array.
  const std::optional<document::ValueView> plain = document::FindField(documents_.back(), table->path);
  if (!plain || plain->type() == document::Type::kUndefined) AddValue({}, table);
  for (const document::ValueView value : ValuesAt(documents_.back(), table->path)) {
    AddValue(value, table);
    if (value.type() != document::Type::kArray) continue;
    for (const document::Field& element : document::Fields(value.AsDocument())) AddValue(element.value, table);
  }
}

void LookupCandidates::AddValue(document::ValueView value, Table* table) {
  const auto [entry, is_new] = table->by_value.try_emplace(collation_.EncodeKey(value));
  if (is_new) held_.Add(static_cast<int64_t>(sizeof(*entry) + entry->first.size()));
  if (!is_new && entry->second.back() == documents_.size() - 1) return;
  entry->second.push_back(documents_.size() - 1);
  held_.Add(sizeof(size_t));
}

const LookupCandidates::Places& LookupCandidates::PlacesOf(const Table& table,
                                                           const std::vector<document::Value>& values,
                                                           Places* joined) const {
  std::vector<const Places*> lists;
  for (const document::Value& value : values) {
    const auto entry = table.by_value.find(collation_.EncodeKey(value));
    if (entry != table.by_value.end()) lists.push_back(&entry->second);
  }
  std::ranges::sort(lists);
  lists.erase(std::unique(lists.begin(), lists.end()), lists.end());
  if (lists.size() == 1) return *lists.front();
  for (const Places* list : lists) joined->insert(joined->end(), list->begin(), list->end());
  std::ranges::sort(*joined);
  joined->erase(std::unique(joined->begin(), joined->end()), joined->end());
  return *joined;
}

std::vector<std::string_view> LookupCandidates::For(const LookupSearch& search) const {
  std::vector<Places> joined(tables_.size());
  std::vector<const Places*> lists;
  for (size_t i = 0; i < tables_.size(); ++i) {
    if (!tables_[i].path.empty() && search.keys[i]) lists.push_back(&PlacesOf(tables_[i], *search.keys[i], &joined[i]));
  }
  if (lists.empty()) return {documents_.begin(), documents_.end()};
  std::ranges::sort(lists, {}, [](const Places* list) { return list->size(); });
  std::vector<std::string_view> found;
  for (const size_t place : *lists.front()) {
    const auto has_it = [place](const Places* list) { return std::ranges::binary_search(*list, place); };
    if (std::all_of(lists.begin() + 1, lists.end(), has_it)) found.emplace_back(documents_[place]);
  }
  return found;
}

}  // namespace terrane::query
