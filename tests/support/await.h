// Waiting for a condition, not for a while.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <thread>

namespace terrane::testing {

#ifdef TERRANE_SANITIZED
inline constexpr int kSlowness = 5;
#else
inline constexpr int kSlowness = 1;
#endif

// How many times slower than an idle, ordinary core the machine computes just now; at least 1. Takes 0.1 s times that.
inline double MeasureSlowness() {
  constexpr std::chrono::duration<double> kOrdinary(0.1);  // for hashing 512 MiB
  std::string text(64 << 10, 'x');
  volatile size_t hash = 0;
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < 8192; ++i) {
    text[0] = static_cast<char>(hash);
    hash = std::hash<std::string>()(text);
  }
  return std::max(1.0, (std::chrono::steady_clock::now() - began) / kOrdinary);
}

// True as soon as `condition` is; false after `limit`, or later on a slow machine.
inline bool Await(const std::function<bool()>& condition, std::chrono::milliseconds limit = std::chrono::seconds(10)) {
  const auto began = std::chrono::steady_clock::now();
  const auto holds_within = [&](double factor) {
    while (!condition()) {
      if (std::chrono::steady_clock::now() - began > limit * factor) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return true;
  };
  return holds_within(kSlowness) || holds_within(kSlowness * MeasureSlowness());
}

}  // namespace terrane::testing
