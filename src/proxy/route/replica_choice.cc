#include "proxy/route/replica_choice.h"

#include <algorithm>
#include <numeric>
#include <utility>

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

}  // namespace

void ReplicaChoice::SetReplicas(const std::vector<std::string>& endpoints) {
  std::vector<Replica> replicas;
  for (const std::string& endpoint : endpoints) {
    const Replica* const known = Find(endpoint);
    replicas.push_back(known != nullptr ? *known : Replica{.endpoint = endpoint, .durations = {}});
  }
  replicas_ = std::move(replicas);
}

std::string ReplicaChoice::Choose(const std::string& leader, const std::vector<std::string>& tried) {
  const auto rank = [&](const Replica& replica) { return replica.skipped ? 2 : replica.endpoint == leader ? 1 : 0; };
  std::vector<const Replica*> best;
  for (const Replica& replica : replicas_) {
    if (std::ranges::count(tried, replica.endpoint) > 0) continue;
    if (!best.empty() && rank(replica) < rank(*best.front())) best.clear();
    if (best.empty() || rank(replica) == rank(*best.front())) best.push_back(&replica);
  }
  return best.empty() ? leader : best[turn_++ % best.size()]->endpoint;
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
  if (replica->skipped) {
    if (timed_out || IsSlow(*replica, now - sent)) return Skip(replica, now);
    replica->skipped = false;
  }
  replica->durations.push_back(now - sent);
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
