// The lock of a cutover whose source has none: a count in the record that grows while a tool runs. It compares no clocks.
// Nothing breaks if two tools hold it, because both sides refuse the one with the lower number.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/clock.h"
#include "common/runtime/periodic.h"
#include "tools/cutover/record.h"

namespace terrane::cutover::mongodb {

// Sends heartbeats until it is destroyed.
class Lease {
 public:
  Lease(RecordStore store, int64_t tool);
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  ~Lease();

 private:
  RecordStore store_;
  const int64_t tool_;
  std::optional<Periodic> heartbeats_;
};

// Not thread-safe.
class LeaseWatch {
 public:
  explicit LeaseWatch(RecordStore store) : store_(std::move(store)) {}

  // Waits for the next heartbeat, unless it has just seen one. If the holder was killed, that takes about 1.5 s.
  absl::StatusOr<bool> IsHeld();

 private:
  RecordStore store_;
  int64_t count_ = 0;
  int silent_looks_ = 0;  // not a time, because a Terrane that stands still silences every tool
  MonotonicTime trusted_until_{};
};

}  // namespace terrane::cutover::mongodb
