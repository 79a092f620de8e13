#include "migration/transfer/source_choice.h"

#include <algorithm>
#include <utility>

namespace terrane::shard {
namespace {

constexpr std::chrono::milliseconds kFirstPenalty{500};
constexpr std::chrono::milliseconds kGreatestPenalty{8000};
constexpr std::chrono::milliseconds kDamagePenalty{60000};

}  // namespace

void SourceChoice::SetEndpoints(std::vector<std::string> endpoints) {
  if (endpoints == endpoints_) return;
  endpoints_ = std::move(endpoints);
  fence_turn_ = 0;
  // The first endpoint leads, so it is no follower.
  const bool follows =
      std::find(endpoints_.begin() + (endpoints_.empty() ? 0 : 1), endpoints_.end(), follower_) != endpoints_.end();
  if (!follows) follower_.clear();
  std::erase_if(penalties_, [this](const auto& penalty) {
    return std::find(endpoints_.begin(), endpoints_.end(), penalty.first) == endpoints_.end();
  });
}

bool SourceChoice::Free(const std::string& endpoint, MonotonicTime now) const {
  const auto found = penalties_.find(endpoint);
  return found == penalties_.end() || found->second.until <= now;
}

SourceChoice::Choice SourceChoice::ForBulk(MonotonicTime now, const DistanceOf& distance_of) {
  if (endpoints_.empty()) return {};
  std::map<std::string, Distance> free;
  Distance nearest = kUnknownDistance;
  for (const std::string& endpoint : endpoints_) {
    if (!Free(endpoint, now)) continue;
    nearest =
        std::min(nearest, free[endpoint] = distance_of && endpoints_.size() > 1 ? distance_of(endpoint) : Distance(0));
  }
  std::erase_if(free, [nearest](const auto& one) { return !IsAsNear(one.second, nearest); });
  if (free.contains(follower_)) return {follower_, true};
  follower_.clear();
  // Begin at the end of the list, so that the next leader is probably not the replica that is busy with this import.
  for (size_t i = endpoints_.size(); i-- > 1;) {
    if (!free.contains(endpoints_[i])) continue;
    follower_ = endpoints_[i];
    return {follower_, true};
  }
  if (!free.empty()) return {endpoints_.front(), false};
  // All have failed recently. Take the one whose penalty ends first, even if it leads.
  return {*std::min_element(endpoints_.begin(), endpoints_.end(),
                            [this](const std::string& a, const std::string& b) {
                              return penalties_.at(a).until < penalties_.at(b).until;
                            }),
          false};
}

SourceChoice::Choice SourceChoice::ForFence() const {
  if (endpoints_.empty()) return {};
  return {endpoints_[fence_turn_ % endpoints_.size()], false};
}

void SourceChoice::Worked(const std::string& endpoint, MonotonicTime now) {
  const auto found = penalties_.find(endpoint);
  if (found == penalties_.end() || (found->second.damaged && found->second.until > now)) return;
  penalties_.erase(found);
}

void SourceChoice::Failed(const std::string& endpoint, MonotonicTime now) {
  Penalty& penalty = penalties_[endpoint];
  penalty.last = std::clamp(2 * penalty.last, kFirstPenalty, kGreatestPenalty);
  penalty.until = std::max(penalty.until, now + penalty.last);
}

void SourceChoice::Damaged(const std::string& endpoint, MonotonicTime now) {
  penalties_[endpoint] = {.until = now + kDamagePenalty, .last = kGreatestPenalty, .damaged = true};
}

bool SourceChoice::HasOthers(const std::string& endpoint) const {
  return std::any_of(endpoints_.begin(), endpoints_.end(), [&](const std::string& other) {
    const auto found = penalties_.find(other);
    const bool damaged = found != penalties_.end() && found->second.damaged;
    return other != endpoint && !damaged;
  });
}

}  // namespace terrane::shard
