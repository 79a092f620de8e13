#include "shard/read/sample.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "common/base/random.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "migration/ownership/state_records.h"
#include "shard/read/copy_schema.h"

namespace terrane::shard {
namespace {

constexpr int64_t kLargestSample = 2000;
constexpr int64_t kLargestSampleBytes = int64_t{4} << 20;
// Of all ranges that the store cannot sample. A scan has pages, so it takes over from here.
constexpr int64_t kMostWalkedBytes = int64_t{128} << 20;

// Ranges of one copy that adjoin.
struct Population {
  SearchedRange range;
  storage::SampleWish wish;
};

// Empty: some size is unknown.
absl::StatusOr<std::vector<Population>> PopulationsOf(const SearchedRanges& ranges) {
  std::vector<Population> all;
  for (const SearchedRange& range : ranges) {
    if (range.view == nullptr) continue;
    if (!all.empty() && all.back().range.copy == range.copy && all.back().range.keys.max == range.keys.min) {
      all.back().range.keys.max = range.keys.max;
    } else {
      all.push_back({.range = range});
    }
  }
  std::map<CopyId, Ownership> copies;
  for (auto& [range, wish] : all) {
    if (!copies.contains(range.copy)) {
      TERRANE_ASSIGN_OR_RETURN(Ownership ownership, LoadOwnership(*range.view, range.copy));
      copies.emplace(range.copy, std::move(ownership));
    }
    const ChunksSize chunks = SizeOfChunks(copies.at(range.copy), range.copy, {range.keys});
    if (!chunks.exact) return std::vector<Population>();
    wish.documents = chunks.size.documents;
    wish.bytes = chunks.size.bytes;
  }
  return all;
}

// `size` different numbers below `end`, by Floyd's method.
std::set<int64_t> DrawPositions(int64_t size, int64_t end, Random& random) {
  std::set<int64_t> positions;
  for (int64_t last = end - size; last < end; ++last) {
    if (!positions.insert(random.Between(0, last)).second) positions.insert(last);
  }
  return positions;
}

absl::StatusOr<std::vector<std::string>> DocumentsAt(const SearchedRange& range,
                                                     const std::vector<int64_t>& positions) {
  std::vector<std::string> documents;
  const auto cursor = range.view->Documents(range.copy, range.keys);
  for (int64_t at = 0; documents.size() < positions.size() && cursor->Valid(); cursor->Next(), ++at) {
    if (at == positions[documents.size()]) documents.emplace_back(cursor->document());
  }
  TERRANE_RETURN_IF_ERROR(cursor->status());
  return documents;
}

// The least of n uniform numbers leaves the share U^(1/n) of their interval to the others.
void AddRandomNumbers(int64_t numbers, Random& random, std::vector<std::string>* sample) {
  std::shuffle(sample->begin(), sample->end(), random);
  double log_of_rest = 0;
  for (std::string& one : *sample) {
    log_of_rest += std::log1p(-random.Fraction()) / static_cast<double>(numbers--);
    one = document::Builder().Append("r", -std::expm1(log_of_rest)).AppendDocument("d", one).Finish();
  }
}

}  // namespace

absl::StatusOr<std::optional<std::vector<std::string>>> SampleOf(const SearchedRanges& ranges, int64_t size,
                                                                 uint64_t seed) {
  TERRANE_ASSIGN_OR_RETURN(std::vector<Population> populations, PopulationsOf(ranges));
  int64_t documents = 0;
  for (const Population& one : populations) documents += one.wish.documents;
  if (size > std::min(kLargestSample, documents / 2)) return std::nullopt;
  Random random(seed);
  std::set<int64_t> drawn = DrawPositions(size, documents, random);
  std::vector<std::string> sample;
  int64_t first = 0, walked = 0, bytes = 0;
  for (auto& [range, wish] : populations) {
    std::vector<int64_t> positions;
    for (; !drawn.empty() && *drawn.begin() < first + wish.documents; drawn.erase(drawn.begin()))
      positions.push_back(*drawn.begin() - first);
    first += wish.documents;
    if (positions.empty()) continue;
    wish.size = std::ssize(positions);
    wish.seed = random.Next();
    TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> some, range.view->Sample(range.copy, range.keys, wish));
    if (some.empty()) {
      walked += wish.bytes;
      if (walked > kMostWalkedBytes || wish.bytes / wish.documents * wish.size > kLargestSampleBytes)
        return std::nullopt;
      TERRANE_ASSIGN_OR_RETURN(some, DocumentsAt(range, positions));
    }
    for (std::string& one : some) bytes += std::ssize(sample.emplace_back(std::move(one)));
    if (some.size() != positions.size() || bytes > kLargestSampleBytes) return std::nullopt;
  }
  AddRandomNumbers(documents, random, &sample);
  return std::optional(std::move(sample));
}

}  // namespace terrane::shard
