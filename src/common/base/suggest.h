// Suggests names for misspelled ones: "Did you mean shop.orders?"
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace terrane {

// In a cluster with more collections, a hint names only those of the same database.
inline constexpr size_t kMostHintedCollections = 50;

// The candidate most similar to `word`; "" if none is similar.
std::string Closest(std::string_view word, const std::vector<std::string>& candidates);

// ". Did you mean X?", or "" if no candidate is similar.
std::string DidYouMean(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace terrane
