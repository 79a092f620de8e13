// Calls that a server answers when there is news for them. A caller has one at a time, so a new call ends its earlier one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

namespace terrane {

// Not thread-safe. The owner keeps it under the lock of its news, and answers the returned polls after it has released that.
template <typename Question>
class LongPolls {
 public:
  struct Poll {
    Question question;
    std::function<bool()> cancelled;
    std::function<void()> answer;
  };
  using Ended = std::vector<Poll>;

  // Also ends the polls of callers that have gone. After Stop it ends the new one.
  [[nodiscard]] Ended Add(uint64_t caller, Poll poll) {
    Ended ended = TakeIf([caller](uint64_t other, const Poll& old) { return other == caller || old.cancelled(); });
    if (stopped_) {
      ended.push_back(std::move(poll));
    } else {
      polls_.emplace(caller, std::move(poll));
    }
    return ended;
  }

  template <typename Condition>
  [[nodiscard]] Ended Take(const Condition& has_news) {
    return TakeIf([&](uint64_t, const Poll& poll) { return has_news(poll.question); });
  }

  [[nodiscard]] Ended Stop() {
    stopped_ = true;
    return Take([](const Question&) { return true; });
  }
  bool stopped() const { return stopped_; }

  static void Answer(const Ended& ended) {
    for (const Poll& poll : ended) poll.answer();
  }

 private:
  template <typename Condition>
  Ended TakeIf(const Condition& ends) {
    Ended ended;
    for (auto poll = polls_.begin(); poll != polls_.end();) {
      const auto one = poll++;
      if (ends(one->first, one->second)) ended.push_back(std::move(polls_.extract(one).mapped()));
    }
    return ended;
  }

  std::map<uint64_t, Poll> polls_;
  bool stopped_ = false;
};

}  // namespace terrane
