#include "storage/gaps.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace terrane::storage {
namespace {

constexpr size_t kMostGaps = 2048;
constexpr size_t kMostGapKeyBytes = 2048;
constexpr size_t kMostPutBytes = size_t{128} << 10;
// So many puts can be compared in the time that a deleted key takes.
constexpr size_t kPutsForADeletedKey = 8;
// A snapshot that is more sequence numbers behind does not keep gaps apart.
constexpr uint64_t kMostSnapshotLag = 10'000;

// The first gap that ends after the key.
template <typename Map>
auto GapFrom(Map& gaps, std::string_view key) {
  const auto next = gaps.upper_bound(key);
  return next != gaps.begin() && key < std::prev(next)->second.max ? std::prev(next) : next;
}

}  // namespace

void Gaps::BeginPut(std::string_view key) {
  const MutexLock lock(mutex_);
  ++puts_begun_;
  put_bytes_ += puts_.emplace_back(key).size();
  for (; put_bytes_ > kMostPutBytes; puts_.pop_front()) put_bytes_ -= puts_.front().size();

  const auto gap = GapFrom(gaps_, key);
  if (gap == gaps_.end() || key < gap->first) return;
  const auto cut = gaps_.extract(gap);
  Add(cut.key(), key, cut.mapped().since);
  Add(KeyAfter(key), cut.mapped().max, cut.mapped().since);
  Shrink();
}

void Gaps::BeginIngest() {
  const MutexLock lock(mutex_);
  ++ingests_begun_;
  gaps_.clear();
  any_ = false;
}

void Gaps::EndIngest() {
  ++ingests_ended_;
}

void Gaps::Learn(const Finding& finding) {
  const MutexLock lock(mutex_);
  if (finding.moment.ingests != ingests_begun_) return;
  const uint64_t unseen = puts_begun_ - finding.moment.puts;
  if (unseen > puts_.size() || unseen > kPutsForADeletedKey * finding.visited) return;
  std::vector<std::string_view> ends = {finding.max};
  for (auto put = puts_.end() - static_cast<ptrdiff_t>(unseen); put != puts_.end(); ++put) {
    if (*put >= finding.min && *put < finding.max) ends.emplace_back(*put);
  }
  std::ranges::sort(ends);
  std::string min(finding.min);
  for (const std::string_view end : ends) {
    FillHoles(min, end, finding.sequence);
    min = KeyAfter(end);
  }
  Join(finding);
  deleted_.emplace_back(finding.deleted.substr(0, kMostGapKeyBytes));
  if (deleted_.size() > kMostGaps / 2) deleted_.pop_front();
  Shrink();
  any_ = true;
}

std::optional<std::string> Gaps::Jump(std::string_view border, uint64_t sequence, bool backward) const {
  if (!any_) return std::nullopt;
  const MutexLock lock(mutex_);
  std::string_view reached = border;
  if (backward) {
    auto gap = std::make_reverse_iterator(gaps_.lower_bound(border));
    for (; gap != gaps_.rend() && gap->second.max >= reached && gap->second.since <= sequence; ++gap)
      reached = gap->first;
  } else {
    auto gap = GapFrom(gaps_, border);
    for (; gap != gaps_.end() && gap->first <= reached && gap->second.since <= sequence; ++gap)
      reached = gap->second.max;
  }
  if (reached == border) return std::nullopt;
  return std::string(reached);
}

void Gaps::Add(std::string_view min, std::string_view max, uint64_t since) {
  if (min < max && std::max(min.size(), max.size()) <= kMostGapKeyBytes)
    gaps_.emplace(min, Gap{std::string(max), since});
}

// The gaps that are known stay as they are, because older snapshots can use them.
void Gaps::FillHoles(std::string_view min, std::string_view max, uint64_t since) {
  for (auto gap = GapFrom(gaps_, min); gap != gaps_.end() && gap->first < max; ++gap) {
    Add(min, gap->first, since);
    min = gap->second.max;
  }
  Add(min, max, since);
}

// Neighbours become one gap when all readers can use both.
void Gaps::Join(const Finding& finding) {
  for (auto gap = GapFrom(gaps_, finding.min); gap != gaps_.end() && gap->first < finding.max;) {
    const auto next = std::next(gap);
    if (next == gaps_.end()) return;
    const uint64_t since = std::max(gap->second.since, next->second.since);
    if (gap->second.max == next->first && (since <= finding.oldest || since + kMostSnapshotLag < finding.sequence)) {
      gap->second = {std::move(next->second.max), since};
      gaps_.erase(next);
    } else {
      gap = next;
    }
  }
}

// Inserts cut a gap into many pieces, of which few have deleted keys.
void Gaps::Shrink() {
  if (gaps_.size() <= kMostGaps) return;
  auto all = std::exchange(gaps_, {});
  for (const std::string& key : deleted_) {
    const auto gap = GapFrom(all, key);
    if (gap != all.end() && gap->first <= key) gaps_.insert(all.extract(gap));
  }
}

}  // namespace terrane::storage
