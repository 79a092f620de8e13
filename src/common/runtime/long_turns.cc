#include "common/runtime/long_turns.h"

#include <algorithm>
#include <utility>

namespace terrane {

LongTurns::Request LongTurns::Enter(uint32_t user) {
  ++users_[user].requests;
  requests_[++last_].user = user;
  return last_;
}

void LongTurns::Rest(Request request, Time worked) {
  Entry& entry = requests_.at(request);
  entry.state = State::kRests;
  entry.worked += worked;
  Time& served = users_.at(entry.user).served;
  served = std::max<Time>(served, most_served_ - 2 * kTurn) + worked;
}

void LongTurns::Ask(Request request, Time worked) {
  Rest(request, worked);
  requests_.at(request).state = State::kWaits;
}

void LongTurns::Leave(Request request, Time worked) {
  Rest(request, worked);
  const uint32_t user = requests_.at(request).user;
  requests_.erase(request);
  if (--users_.at(user).requests == 0) users_.erase(user);
}

std::vector<LongTurns::Request> LongTurns::Grant(MonotonicTime now) {
  int running = 0;
  for (auto& [request, entry] : requests_) {
    if (entry.state == State::kRuns && now - entry.granted >= kForfeit) entry.state = State::kRests;
    running += entry.state == State::kRuns ? 1 : 0;
  }
  const auto rank = [this](const Entry& entry) {
    return std::pair(users_.at(entry.user).served, entry.worked >= kHeavyFrom);
  };
  std::vector<Request> granted;
  for (; running < turns_; ++running) {
    auto best = requests_.end();
    for (auto one = requests_.begin(); one != requests_.end(); ++one) {
      if (one->second.state == State::kWaits && (best == requests_.end() || rank(one->second) < rank(best->second)))
        best = one;
    }
    if (best == requests_.end()) break;
    best->second.state = State::kRuns;
    best->second.granted = now;
    most_served_ = std::max(most_served_, users_.at(best->second.user).served);
    granted.push_back(best->first);
  }
  return granted;
}

}  // namespace terrane
