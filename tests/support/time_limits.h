// Limits of time that grow when the machine is slow or busy.
//
//   EXPECT_TRUE(InTime(Now() - began, 2s));
//
// Use one only where a timer of the product is what the test checks. Speed belongs into the bench.
#pragma once

#include <gtest/gtest.h>

#include <chrono>

#include "support/await.h"

namespace terrane::testing {

inline ::testing::AssertionResult InTime(std::chrono::duration<double> took, std::chrono::duration<double> limit) {
  limit *= kSlowness;
  if (took > limit) limit *= MeasureSlowness();
  if (took <= limit) return ::testing::AssertionSuccess();
  return ::testing::AssertionFailure() << "it took " << took.count() << " s; the limit on this machine is "
                                       << limit.count() << " s";
}

}  // namespace terrane::testing
