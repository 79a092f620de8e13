#include "fuzz/fuzzing.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "common/base/random.h"

#ifdef TERRANE_SANITIZED
#include <sanitizer/common_interface_defs.h>

// Freed memory that AddressSanitizer holds back counts like used memory.
extern "C" const char* __asan_default_options();   // NOLINT(bugprone-reserved-identifier): the sanitizer calls it
extern "C" const char* __asan_default_options() {  // NOLINT(bugprone-reserved-identifier)
  return "quarantine_size_mb=32";
}
#endif

namespace terrane::fuzz {
namespace {

#ifdef TERRANE_SANITIZED
constexpr int kMostCpuSeconds = 60;
#else
constexpr int kMostCpuSeconds = 10;
#endif
constexpr int64_t kMostKiB = int64_t{1} << 20;

// Written before each input, because little is allowed after a crash.
char g_report[100];

void Say(const char* text) {
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, text, strlen(text));
}

void Report() {
  Say(g_report);
}

void OnSignal(int signal) {
  if (signal == SIGPROF) Say("This input takes too much time.\n");
  Report();
  std::signal(signal, SIG_DFL);
  raise(signal);
}

void Watch() {
  std::signal(SIGPROF, OnSignal);
#ifdef TERRANE_SANITIZED
  __sanitizer_set_death_callback(Report);
  std::signal(SIGABRT, OnSignal);
#else
  for (const int crash : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) std::signal(crash, OnSignal);
#endif
}

// CPU time, so that other processes do not matter.
void LimitTime(int seconds) {
  const itimerval timer{.it_interval = {}, .it_value = {.tv_sec = seconds, .tv_usec = 0}};
  setitimer(ITIMER_PROF, &timer, nullptr);
}

int64_t GreatestKiB() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_maxrss;
}

}  // namespace

void Fuzz(int64_t quick, int64_t accepted_in, const TryInput& try_input) {
  using Clock = std::chrono::steady_clock;
  const char* const seconds = std::getenv("TERRANE_FUZZ_SECONDS");
  const char* const given = std::getenv("TERRANE_SEED");
  const auto begin = Clock::now();
  const auto until = begin + std::chrono::seconds(seconds == nullptr ? 0 : std::stoi(seconds));
  // Half of the numbers, so that the seeds do not wrap around.
  const uint64_t first = given != nullptr     ? std::strtoull(given, nullptr, 10)
                         : seconds != nullptr ? Random::SystemSeed() / 2
                                              : 1;
  const auto more = [&](int64_t inputs) {
    return given != nullptr ? inputs < 1 : seconds != nullptr ? Clock::now() < until : inputs < quick;
  };
  Watch();
  int64_t inputs = 0;
  int64_t accepted = 0;
  Clock::duration slowest{};
  uint64_t slowest_seed = first;
  auto start = begin;
  for (; more(inputs); ++inputs) {
    const uint64_t seed = first + static_cast<uint64_t>(inputs);
    snprintf(g_report, sizeof(g_report), "To repeat this input: TERRANE_SEED=%llu\n",
             static_cast<unsigned long long>(seed));
    LimitTime(kMostCpuSeconds);
    accepted += try_input(seed) ? 1 : 0;
    EXPECT_LT(GreatestKiB(), kMostKiB) << "KiB";
    if (testing::Test::HasFailure()) {
      Report();
      break;
    }
    const auto end = Clock::now();
    if (end - start > slowest) {
      slowest = end - start;
      slowest_seed = seed;
    }
    start = end;
  }
  LimitTime(0);
  const auto milliseconds = [](Clock::duration time) {
    return static_cast<long long>(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
  };
  std::printf("%lld inputs in %lld ms, %lld accepted; slowest: seed %llu with %lld ms; at most %lld MiB\n",
              static_cast<long long>(inputs), milliseconds(Clock::now() - begin), static_cast<long long>(accepted),
              static_cast<unsigned long long>(slowest_seed), milliseconds(slowest),
              static_cast<long long>(GreatestKiB() >> 10));
  if (given == nullptr) {
    EXPECT_GE(accepted * accepted_in, inputs);
  }
}

}  // namespace terrane::fuzz
