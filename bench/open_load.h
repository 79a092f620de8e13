// Open-loop load: requests leave at a given rate, whether or not the earlier ones were answered. One thread sends them in
// frames over many connections, in small bursts, as many applications would together.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/histogram.h"
#include "net/frames/frame.h"

namespace terrane::bench {

// Not thread-safe.
class OpenLoad {
 public:
  static constexpr std::chrono::seconds kDeadline{2};  // as in the C++ client
  static constexpr std::chrono::milliseconds kQuick{250};

  struct Phase {
    double rate = 0;     // requests per second; 0: as many as `window` allows
    int64_t window = 0;  // for rate 0: this many requests wait for their answers
    std::chrono::milliseconds length{0};
  };
  // Of what was sent, or answered, during a phase.
  struct Tally {
    int64_t sent = 0;
    int64_t good = 0;     // answered without an error before the deadline
    int64_t refused = 0;  // as overload
    int64_t failed = 0;   // late, or with another error
    Histogram good_us;
    Histogram refused_us;
    // Since the beginning of the phase: when the last answer came that was not good and quick.
    std::chrono::nanoseconds last_trouble{0};
  };

  struct Request {
    uint16_t method = 0;
    std::string bytes;
    uint8_t tag = 0;
  };
  struct Options {
    size_t connections = 1000;
    int burst = 16;  // one core cannot send single requests fast enough to overload another
    std::function<const Request&()> next;
    std::function<void(uint8_t tag, uint64_t us)> answered;  // may be null
  };
  static absl::StatusOr<std::unique_ptr<OpenLoad>> Connect(const std::string& address, Options options);
  ~OpenLoad();

  // Calls `each_second` meanwhile. Requests that are still unanswered at the end count for the next phase.
  absl::Status Run(const Phase& phase, Tally* tally, const std::function<void()>& each_second);

 private:
  struct Link;
  explicit OpenLoad(Options options);
  absl::Status SendBurst(MonotonicTime due);
  absl::Status Receive(std::chrono::nanoseconds timeout);
  void Count(const frames::Header& header, std::string_view payload);

  const Options options_;
  const int epoll_;
  std::vector<std::unique_ptr<Link>> links_;
  std::vector<MonotonicTime> due_;  // of the latest requests, by their numbers; a ring
  std::vector<uint8_t> tags_;       // the same
  uint32_t calls_ = 0;
  int64_t unanswered_ = 0;
  std::string overload_;  // the last error that has said so
  std::string buffer_;
  Tally* tally_ = nullptr;
  MonotonicTime began_{0};  // the phase
  MonotonicTime now_{0};
};

}  // namespace terrane::bench
