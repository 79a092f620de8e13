// Keeps the first connection of a test from failing without a cause. Each test program that uses gRPC links this file.
//
// gRPC 1.51 takes locks between connect() and its look at errno (grpc/grpc#35064), and Abseil's locks can change errno.
// Our client then tries again, but a test with a plain stub would fail.
#include "absl/base/internal/sysinfo.h"
#include "absl/synchronization/mutex.h"

namespace {

[[gnu::constructor]] void KeepLocksFromChangingErrno() {
  // The search for deadlocks maps memory, and names it with a call that some kernels refuse.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  // Otherwise the first thread that waits for a lock does this. It opens a file that most machines lack.
  absl::base_internal::NominalCPUFrequency();
}

}  // namespace
