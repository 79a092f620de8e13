#include "common/base/rate_limiter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace terrane {
namespace {

using namespace std::chrono_literals;

// The time advances only while the sender waits.
TEST(RateLimiterTest, BoundsWhatASenderSendsThatWaitsBeforeItsBytes) {
  constexpr double kRate = 1'000'000;
  constexpr MonotonicTime kBegan = 1h;
  constexpr int64_t kChunk = 256 << 10;
  RateLimiter limiter(100ms);
  MonotonicTime now = kBegan;
  int64_t sent = 0;
  for (const int64_t file : {700'000, 1'500'000, 3}) {
    for (int64_t offset = 0; offset < file; offset += kChunk) {
      const int64_t bytes = std::min(kChunk, file - offset);
      now = std::max(now, limiter.Take(bytes, kRate, now).begin);
      EXPECT_LE(static_cast<double>(sent), std::chrono::duration<double>(now - kBegan + 100ms).count() * kRate + 1);
      sent += bytes;
    }
  }
  EXPECT_GE(now - kBegan, 1800ms);
  // The sender waits no longer than it must.
  EXPECT_LE(now - kBegan, 2200ms);
  EXPECT_EQ(RateLimiter(100ms).Take(1 << 30, 0, now).begin, now);
}

TEST(RateLimiterTest, SpreadsBytesAndSavesOnlyTheBurstWhileIdle) {
  RateLimiter limiter(40ms);
  const MonotonicTime first = limiter.Take(1'000'000, 10e6, 60s).end;
  EXPECT_EQ(first, 60s + 60ms);
  const RateLimiter::Turn second = limiter.Take(1'000'000, 10e6, 60s);
  EXPECT_EQ(second.begin, first);
  EXPECT_EQ(second.end, first + 100ms);
  EXPECT_EQ(limiter.Take(1'000'000, 0, 60s).end, 60s);
  EXPECT_EQ(limiter.Take(1'000'000, 10e6, 60s).begin, 60s) << "the turn without a limit has cancelled the waiting";
}

TEST(RateLimiterTest, KeepsTheRateOfAReaderThatWaitsAfterItsBytes) {
  RateLimiter limiter(100ms, 24h);
  MonotonicTime now = 1h;
  for (int i = 0; i < 100; ++i) now = std::max(now, limiter.Take(500, 1000, now).end);
  EXPECT_EQ(now, 1h + 50s - 100ms);
  EXPECT_EQ(limiter.Take(2000, 1000, 2h).end, 2h + 2s - 100ms);
}

TEST(RateLimiterTest, KeepsATurnBetweenZeroAndTheLongest) {
  RateLimiter limiter(0ms, 24h);
  EXPECT_EQ(limiter.Take(-1000, 1, 1h).end, 1h);
  EXPECT_EQ(limiter.Take(INT64_MAX, 1, 1h).end, 25h);
}

}  // namespace
}  // namespace terrane
