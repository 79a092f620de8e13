#include "proxy/route/replica_choice.h"

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

#include "absl/container/inlined_vector.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::milliseconds kFirstProbePause(100);
constexpr std::chrono::seconds kLongestProbePause(2);
// A probe has ended by then. One at a time is enough.
constexpr std::chrono::seconds kLifeOfAProbe(2);
// A client's deadline may be shorter than any replica can meet.
constexpr std::chrono::milliseconds kShortestSilence(200);
// A replica is slow if each of so many reads in a row takes the factor times the mean of another, plus the margin.
constexpr size_t kReadsThatCount = 4;
constexpr int kSlowFactor = 4;
constexpr std::chrono::milliseconds kSlowMargin(50);
constexpr std::chrono::milliseconds kBetweenDistances(100);

}  // namespace

void ReplicaChoice::SetReplicas(const std::vector<std::string>& endpoints, const std::vector<std::string>& regions) {
  std::vector<Replica> replicas;
  for (size_t i = 0; i < endpoints.size(); ++i) {
    const Replica* const known = Find(endpoints[i]);
    replicas.push_back(known != nullptr ? *known : Replica{.endpoint = endpoints[i], .durations = {}});
    replicas.back().region = i < regions.size() ? regions[i] : "";
  }
  replicas_ = std::move(replicas);
  next_distances_ = {};
}

void ReplicaChoice::UpdateDistances(std::string_view own_region, const DistanceOf& distance_of, MonotonicTime now) {
  if (now < next_distances_ || replicas_.size() < 2) return;
  next_distances_ = now + kBetweenDistances;
  for (Replica& replica : replicas_) {
    const bool is_here = !own_region.empty() && replica.region == own_region;
    replica.distance = is_here ? Distance(0) : distance_of(replica.endpoint);
  }
}

int ReplicaChoice::PlaceInRegions(const Replica& replica, bool leads, const v1::ReadOptions& read) const {
  if (read.regions().empty() || std::ranges::all_of(replicas_, [](const Replica& one) { return one.region.empty(); }))
    return 0;
  for (int place = 0; place < read.regions_size(); ++place) {
    if (read.regions(place).empty() || read.regions(place) == replica.region) return place;
  }
  return leads && read.or_leader() ? read.regions_size() : -1;
}

std::string ReplicaChoice::Choose(const std::string& leader, const std::vector<std::string>& tried,
                                  const v1::ReadOptions& read) {
  absl::InlinedVector<const Replica*, 10> best;
  std::tuple<bool, int, bool> best_rank;
  for (const Replica& replica : replicas_) {
    const bool leads = replica.endpoint == leader;
    const int place = PlaceInRegions(replica, leads, read);
    if (place < 0 || std::ranges::count(tried, replica.endpoint) > 0) continue;
    const std::tuple rank(replica.skipped, place, leads && !read.nearest() && !replica.skipped);
    if (!best.empty() && rank > best_rank) continue;
    if (rank < best_rank) best.clear();
    best.push_back(&replica);
    best_rank = rank;
  }
  if (best.empty()) return "";
  const auto drop = [&best](const auto& is_worse) {
    if (!std::ranges::all_of(best, is_worse))
      best.erase(std::remove_if(best.begin(), best.end(), is_worse), best.end());
  };
  const Distance nearest = std::ranges::min(best, {}, &Replica::distance)->distance;
  drop([nearest](const Replica* one) { return !IsAsNear(one->distance, nearest); });
  drop([&leader](const Replica* one) { return one->endpoint == leader && !one->skipped; });
  return best[turn_++ % best.size()]->endpoint;
}

bool ReplicaChoice::HasSound(const std::string& leader, const std::vector<std::string>& tried,
                             const v1::ReadOptions& read) const {
  return std::ranges::any_of(replicas_, [&](const Replica& replica) {
    return !replica.skipped && std::ranges::count(tried, replica.endpoint) == 0 &&
           PlaceInRegions(replica, replica.endpoint == leader, read) >= 0;
  });
}

std::string ReplicaChoice::TakeProbe(MonotonicTime now) {
  // Otherwise the read itself goes to one of them.
  if (std::ranges::all_of(replicas_, &Replica::skipped)) return "";
  for (Replica& replica : replicas_) {
    if (!replica.skipped || now < replica.next_probe) continue;
    replica.next_probe = now + kLifeOfAProbe;
    return replica.endpoint;
  }
  return "";
}

void ReplicaChoice::Note(std::string_view endpoint, Outcome outcome, MonotonicTime sent, MonotonicTime now) {
  Replica* const replica = Find(endpoint);
  if (replica == nullptr || outcome == Outcome::kUnknown) return;
  const bool timed_out = outcome == Outcome::kTimedOut;
  const bool is_silent = timed_out && replica->answered < sent && now - sent >= kShortestSilence;
  if (outcome == Outcome::kRefused || is_silent) {
    replica->timed_out = is_silent && !replica->skipped;
    return Skip(replica, now);
  }
  if (!timed_out) replica->answered = now;
  const Distance way = replica->distance == kUnknownDistance ? Distance(0) : replica->distance;
  const auto duration = std::max<std::chrono::nanoseconds>(now - sent - way, {});
  if (replica->skipped) {
    if (timed_out || IsSlow(*replica, duration)) return Skip(replica, now);
    replica->skipped = false;
  }
  replica->durations.push_back(duration);
  if (replica->durations.size() > kReadsThatCount) replica->durations.pop_front();
  if (replica->durations.size() < kReadsThatCount) return;
  replica->timed_out = false;
  if (IsSlow(*replica, std::ranges::min(replica->durations))) return Skip(replica, now);
  replica->pause = {};
}

void ReplicaChoice::Excuse(std::string_view endpoint) {
  Replica* const replica = Find(endpoint);
  if (replica != nullptr && std::exchange(replica->timed_out, false)) replica->skipped = false;
}

ReplicaChoice::Replica* ReplicaChoice::Find(std::string_view endpoint) {
  const auto found = std::ranges::find(replicas_, endpoint, &Replica::endpoint);
  return found == replicas_.end() ? nullptr : &*found;
}

bool ReplicaChoice::IsSlow(const Replica& replica, std::chrono::nanoseconds duration) const {
  return std::ranges::any_of(replicas_, [&](const Replica& other) {
    if (&other == &replica || other.skipped || other.durations.empty()) return false;
    const auto sum = std::accumulate(other.durations.begin(), other.durations.end(), std::chrono::nanoseconds(0));
    return duration > kSlowFactor * sum / std::ssize(other.durations) + kSlowMargin;
  });
}

void ReplicaChoice::Skip(Replica* replica, MonotonicTime now) {
  replica->skipped = true;
  replica->durations.clear();
  replica->pause = std::clamp<std::chrono::nanoseconds>(2 * replica->pause, kFirstProbePause, kLongestProbePause);
  replica->next_probe = now + replica->pause;
}

}  // namespace terrane::proxy
