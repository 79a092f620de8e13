// Limits how many lines of one kind each client gets in a log, so that it can neither fill the log nor silence others. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "common/base/clock.h"

namespace terrane::access {

// Not thread-safe.
class LineBudget {
 public:
  // A client may have `burst` lines at once, and then one in each `interval`.
  LineBudget(int burst, std::chrono::nanoseconds interval) : interval_(interval), most_debt_(burst * interval) {}

  // False: the client has had enough.
  bool Take(const std::string& client, MonotonicTime now);
  // Undoes a successful Take.
  void GiveBack(const std::string& client);
  void NoteLeftOut(const std::string& client) { ++clients_[client].left_out; }
  // Since the last call.
  int64_t TakeLeftOut(const std::string& client);

 private:
  struct Spent {
    MonotonicTime until{0};  // from then on, the client has its whole burst again
    int64_t left_out = 0;
  };
  static constexpr size_t kFewClients = 64;

  const std::chrono::nanoseconds interval_;
  const std::chrono::nanoseconds most_debt_;
  std::map<std::string, Spent> clients_;
  size_t sweep_at_ = kFewClients;
};

}  // namespace terrane::access
