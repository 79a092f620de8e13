// Runs a function with many random inputs and watches it.
//
// TERRANE_FUZZ_SECONDS=n runs for n seconds with new seeds, TERRANE_SEED=n repeats one input. Without them the seeds are
// always the same. Each test takes one kind of input, so several can run at the same time:
//   TERRANE_FUZZ_SECONDS=1200 build/asan/tests/bin/fuzz_test --gtest_filter=FuzzTest.Filters
//
// The name of the input's seed is printed if the process crashes, a sanitizer ends it, an expectation fails, or an
// input takes too much time or memory.
#pragma once

#include <cstdint>
#include <functional>

namespace terrane::fuzz {

// Draws an input from the seed, and uses it with gtest's expectations. Returns whether the input was accepted.
using TryInput = std::function<bool(uint64_t seed)>;

// Expects that at least one of `accepted_in` inputs is accepted. `quick` is the number of inputs without environment
// variables.
void Fuzz(int64_t quick, int64_t accepted_in, const TryInput& try_input);

}  // namespace terrane::fuzz
