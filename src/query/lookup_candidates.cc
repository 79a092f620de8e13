#include "query/lookup_candidates.h"

#include <algorithm>
#include <utility>

#include "query/field_path.h"

namespace terrane::query {

// For a filter, a number in a path can name an element and a field at once. The table does not follow that.
LookupCandidates::LookupCandidates(std::string_view key_path, RunState* state)
    : key_path_(HasNumericComponent(key_path) ? std::string_view() : key_path),
      collation_(state->collation()),
      held_(state) {}

void LookupCandidates::Add(std::string document) {
  held_.Add(static_cast<int64_t>(sizeof(std::string) + document.size()));
  const std::string& added = documents_.emplace_back(std::move(document));
  if (key_path_.empty()) return;
  for (const document::ValueView value : ValuesAt(added, key_path_)) {
    AddKey(value);
    if (value.type() != document::Type::kArray) continue;
    for (const document::Field& element : document::Fields(value.AsDocument())) AddKey(element.value);
  }
}

void LookupCandidates::AddKey(document::ValueView key) {
  const auto [entry, is_new] = by_key_.try_emplace(collation_.EncodeKey(key));
  if (is_new) held_.Add(static_cast<int64_t>(sizeof(*entry) + entry->first.size()));
  entry->second.push_back(documents_.size() - 1);
  held_.Add(sizeof(size_t));
}

std::vector<std::string_view> LookupCandidates::For(const LookupSearch& search) const {
  // null also matches documents that lack the field.
  const auto is_null = [](const document::Value& key) { return key.type() == document::Type::kNull; };
  if (key_path_.empty() || !search.keys || std::ranges::any_of(*search.keys, is_null))
    return {documents_.begin(), documents_.end()};
  std::vector<const std::vector<size_t>*> lists;
  for (const document::Value& key : *search.keys) {
    const auto entry = by_key_.find(collation_.EncodeKey(key));
    if (entry != by_key_.end()) lists.push_back(&entry->second);
  }
  std::ranges::sort(lists);
  lists.erase(std::unique(lists.begin(), lists.end()), lists.end());
  std::vector<size_t> places;
  for (const std::vector<size_t>* list : lists) places.insert(places.end(), list->begin(), list->end());
  std::ranges::sort(places);
  places.erase(std::unique(places.begin(), places.end()), places.end());
  std::vector<std::string_view> found;
  found.reserve(places.size());
  for (const size_t place : places) found.emplace_back(documents_[place]);
  return found;
}

}  // namespace terrane::query
