// The way back that needs only the source. It copies nothing, so Terrane's last writes may be missing there.
//
// The decision is stored in the source, because Terrane may be away. Whoever reaches both sides afterwards closes
// Terrane and leaves its documents alone, so that a person can recover those writes.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/cutover/source_link.h"

namespace terrane::cutover {

// Not thread-safe. All calls block, and may be repeated by a later process.
class Fence {
 public:
  virtual ~Fence() = default;

  // Whether the source is open and knows of no switch after this state. Terrane may have been restored from a backup.
  virtual absl::StatusOr<bool> StillLeads(const State& following) = 0;
  // From now on the source refuses each tool of this cutover, also one of version 0.1. `cutover` is State::id, or 0 for
  // the one that the source knows. Returns the last State::CopiedBackMs that the source has heard of, or 0.
  // kFailedPrecondition: the source has no such cutover.
  virtual absl::StatusOr<int64_t> Raise(int64_t cutover) = 0;
  virtual absl::StatusOr<bool> IsRaised(int64_t cutover) = 0;
  // Lets the application write. `triggers` are those of the state, if Terrane has answered.
  virtual absl::Status OpenSource(const std::vector<SavedTrigger>& triggers, const Tell& tell) = 0;
};

struct BothSides {
  client::Client& terrane;
  Source& source;
};

struct ForcedBack {
  bool was_needed = true;   // false: the source already took the writes, and the cutover continues
  int64_t copied_ms = 0;    // the source has Terrane's writes before this time; 0: those since the switch are in doubt
  absl::Status of_terrane;  // OK: it is closed
};

// `sides` may be the error of the connection to Terrane. Fails only if the source is not open afterwards.
absl::StatusOr<ForcedBack> ForceBack(Fence& fence, const absl::StatusOr<BothSides>& sides, const Tell& tell);

// Stores in Terrane that the source has its fence, and closes the collections. `tool` has taken the record over.
absl::Status CloseAfterForcedBack(BothSides sides, int64_t tool, State state);

}  // namespace terrane::cutover
