// Decides which long requests may use the cores now. Pure; not thread-safe.
//
// The user who has had the least time comes first. Among a user's requests, those that have worked only a little come
// before the others, and then the older ones. So a user's heaviest requests end one after the other, and do not all hold
// their memory at once.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "common/base/clock.h"

namespace terrane {

class LongTurns {
 public:
  using Request = uint64_t;
  using Time = std::chrono::nanoseconds;

  // A request asks again after this time.
  static constexpr std::chrono::milliseconds kTurn{10};
  // One that has not asked for so long probably waits for something, and loses its turn.
  static constexpr std::chrono::milliseconds kForfeit{50};
  static constexpr std::chrono::milliseconds kHeavyFrom{100};

  explicit LongTurns(int turns) : turns_(turns) {}

  // The new request neither has a turn nor waits for one.
  Request Enter(uint32_t user);
  // These three end the request's turn. `worked`: its CPU time since the last call.
  void Ask(Request request, Time worked);
  void Rest(Request request, Time worked);
  void Leave(Request request, Time worked);

  // Gives the free turns to waiting requests, and returns those.
  std::vector<Request> Grant(MonotonicTime now);
  bool Waits(Request request) const { return requests_.at(request).state == State::kWaits; }

 private:
  enum class State : uint8_t { kRests, kWaits, kRuns };
  struct Entry {
    uint32_t user = 0;
    State state = State::kRests;
    Time worked{0};
    MonotonicTime granted{0};
  };
  struct User {
    Time served{0};
    int requests = 0;
  };

  const int turns_;
  std::map<Request, Entry> requests_;  // the oldest first
  std::map<uint32_t, User> users_;
  Request last_ = 0;
  Time most_served_{0};  // of a user who got a turn. No user saves up time by staying far below it
};

}  // namespace terrane
