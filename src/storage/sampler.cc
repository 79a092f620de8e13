#include "storage/sampler.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/base/random.h"
#include "common/base/status.h"

namespace terrane::storage {
namespace {

constexpr int64_t kMostSampleSize = 2000;
constexpr int64_t kMostSampleBytes = int64_t{4} << 20;

// A slice has two blocks or more, because files tell sizes only in blocks.
int64_t SlicesOfRange(const SampleWish& wish) {
  return std::min(wish.bytes / (int64_t{32} << 10), wish.documents / 2);
}

int64_t SlicesToRead(const SampleWish& wish) {
  return 2 * wish.size + 32;
}

// The mean of two keys, read as fractions to the base 256.
std::string KeyBetween(std::string_view a, std::string_view b) {
  const auto digit = [](std::string_view key, size_t i) { return i < key.size() ? static_cast<uint8_t>(key[i]) : 0U; };
  std::string mean(std::max(a.size(), b.size()) + 1, '\0');
  unsigned carry = 0;
  for (size_t i = mean.size(); i-- > 0; carry >>= 8) {
    if (i > 0) carry += 128 * (digit(a, i - 1) + digit(b, i - 1));
    mean[i] = static_cast<char>(carry);
  }
  mean.erase(mean.find_last_not_of('\0') + 1);
  return mean;
}

// Finds the keys at which slices begin, by bisection. They do not depend on which slices are asked for.
class Slicer {
 public:
  using Borders = std::map<int64_t, std::string>;  // by slice

  Slicer(const Database* database, const OpenDocuments* open, const SampleWish& wish)
      : database_(*database), open_(*open), wish_(wish) {}

  // Sets the keys of `borders`, except those at both ends of the range.
  absl::Status Locate(const RawRange& range, Borders* borders) {
    Search all{.min = range.min, .max = *range.max, .after = 0, .before = SlicesOfRange(wish_)};
    TERRANE_RETURN_IF_ERROR(Tighten(&all));
    TERRANE_RETURN_IF_ERROR(Measure(all));
    for (std::vector<Search> open = {all}; !open.empty();) {
      Search search = std::move(open.back());
      open.pop_back();
      auto border = borders->upper_bound(search.after);
      if (border == borders->end() || border->first >= search.before) continue;
      if (search.idle == kMostIdleSteps) TERRANE_RETURN_IF_ERROR(Tighten(&search));
      const std::string middle = KeyBetween(search.min, search.max);
      if (middle <= search.min) {
        for (; border != borders->lower_bound(search.before); ++border) border->second = search.min;
        continue;
      }
      // A flush or compaction changes the estimates, but the borders must stay in order.
      const int64_t slice = std::clamp(SliceOf(middle), search.after, search.before);
      const bool is_new = slice != search.after && slice != search.before;
      if (is_new && borders->contains(slice)) (*borders)[slice] = middle;
      const int idle = is_new ? 0 : search.idle + 1;
      open.push_back({search.min, middle, search.after, slice, idle});
      open.push_back({middle, search.max, slice, search.before, idle});
    }
    return absl::OkStatus();
  }

 private:
  static constexpr int kMostIdleSteps = 12;
  static constexpr int64_t kKeysOfAMark = 4;

  // The slices between `after` and `before` begin between these keys.
  struct Search {
    std::string min;
    std::string max;
    int64_t after = 0;
    int64_t before = 0;
    int idle = 0;  // steps that have found no border
  };

  // Moves both ends to live keys. That passes over a long common beginning, and ends the search in a large document.
  absl::Status Tighten(Search* search) const {
    const auto first = open_({search->min, search->max}, /*backward=*/false);
    const auto last = open_({search->min, search->max}, /*backward=*/true);
    if (first->Valid()) search->min = first->key();
    search->max = last->Valid() ? std::string(last->key()) : search->min;
    search->idle = 0;
    TERRANE_RETURN_IF_ERROR(first->status());
    return last->status();
  }

  // RocksDB's estimates for memtables are too rough, so their keys are counted.
  absl::Status Measure(const Search& all) {
    rocksdb::ReadOptions options;
    options.read_tier = rocksdb::kMemtableTier;
    RangeIterator fresh(database_, Family::kDocuments, {all.min, all.max}, options);
    int64_t keys = 0;
    for (; fresh.Valid(); fresh.Next()) {
      if (++keys % kKeysOfAMark == 0) marks_.emplace_back(fresh.key());
    }
    first_ = all.min;
    // Keys in memory may be new, or replace those in files.
    const int64_t in_files = std::max(wish_.documents - keys, wish_.documents / 4);
    const double bytes = FileBytesBefore(all.max);
    documents_per_byte_ = bytes > 0 ? static_cast<double>(in_files) / bytes : 0;
    documents_ = std::max(DocumentsBefore(all.max), 1.0);
    return fresh.status();
  }

  double FileBytesBefore(const std::string& key) const {
    const rocksdb::Range range(first_, key);
    uint64_t bytes = 0;
    database_.db()->GetApproximateSizes(database_.handle(Family::kDocuments), &range, 1, &bytes).PermitUncheckedError();
    return static_cast<double>(bytes);
  }
  double DocumentsBefore(const std::string& key) const {
    const int64_t marks = std::ranges::lower_bound(marks_, key) - marks_.begin();
    return static_cast<double>(marks * kKeysOfAMark) + FileBytesBefore(key) * documents_per_byte_;
  }
  int64_t SliceOf(const std::string& key) const {
    return static_cast<int64_t>(DocumentsBefore(key) / documents_ * static_cast<double>(SlicesOfRange(wish_)));
  }

  const Database& database_;
  const OpenDocuments& open_;
  const SampleWish wish_;
  std::string first_;
  std::vector<std::string> marks_;  // some keys of the memtables, at equal distances
  double documents_per_byte_ = 0;
  double documents_ = 0;
};

struct SampledSlice {
  RawRange range;
  int64_t documents = 0;
};

// In random order, and not counted yet.
absl::StatusOr<std::vector<SampledSlice>> ChooseSlices(const Database& database, const RawRange& range,
                                                       const SampleWish& wish, const OpenDocuments& open,
                                                       Random& random) {
  std::set<int64_t> chosen;
  while (std::ssize(chosen) < SlicesToRead(wish)) chosen.insert(random.Between(0, SlicesOfRange(wish) - 1));
  Slicer::Borders borders = {{0, range.min}, {SlicesOfRange(wish), *range.max}};
  for (const int64_t slice : chosen) borders.insert({{slice, ""}, {slice + 1, ""}});
  TERRANE_RETURN_IF_ERROR(Slicer(&database, &open, wish).Locate(range, &borders));
  std::vector<SampledSlice> slices;
  slices.reserve(chosen.size());
  for (const int64_t slice : chosen) slices.push_back({.range = {borders[slice], borders[slice + 1]}});
  std::shuffle(slices.begin(), slices.end(), random);
  return slices;
}

}  // namespace

bool IsWorthSampling(const SampleWish& wish) {
  return wish.size > 0 && wish.size <= kMostSampleSize && 3 * SlicesToRead(wish) <= SlicesOfRange(wish) &&
         wish.bytes / wish.documents * wish.size <= kMostSampleBytes / 2;
}

absl::StatusOr<std::vector<std::string>> SampleRange(const Database& database, const RawRange& range,
                                                     const SampleWish& wish, const OpenDocuments& open) {
  std::vector<std::string> sample;
  if (!range.max) return sample;
  Random random(wish.seed);
  TERRANE_ASSIGN_OR_RETURN(std::vector<SampledSlice> slices, ChooseSlices(database, range, wish, open, random));
  const int64_t expected = wish.documents * SlicesToRead(wish) / SlicesOfRange(wish);
  int64_t found = 0;
  for (SampledSlice& slice : slices) {
    const auto document = open(slice.range, /*backward=*/false);
    for (; document->Valid() && found <= 2 * expected; document->Next(), ++found) ++slice.documents;
    TERRANE_RETURN_IF_ERROR(document->status());
  }
  if (found < expected / 2 || found > 2 * expected) return sample;  // these slices are not typical

  // Equal distances keep neighbours apart. `next` counts from the beginning of the slice, in 1/size of a document.
  int64_t next = random.Between(0, found - 1);
  int64_t bytes = 0;
  for (const SampledSlice& slice : slices) {
    for (; next < slice.documents * wish.size; next += found) {
      const auto document = open(slice.range, /*backward=*/false);
      for (int64_t skip = next / wish.size; skip > 0 && document->Valid(); --skip) document->Next();
      TERRANE_RETURN_IF_ERROR(document->status());
      if (!document->Valid()) return Internal("a snapshot has lost documents during a sample");
      bytes += std::ssize(sample.emplace_back(document->value()));
      if (bytes > kMostSampleBytes) return std::vector<std::string>();
    }
    next -= slice.documents * wish.size;
  }
  std::shuffle(sample.begin(), sample.end(), random);
  return sample;
}

}  // namespace terrane::storage
