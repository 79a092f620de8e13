// Keeps a metadata service from answering that has been replaced, or that has lost its data (docs/internals/disasters.md).
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "metadata/state/state_machine.h"

namespace terrane::metadata {

// Thread-safe. All errors are kUnavailable, so callers try other addresses.
class EpochGuard {
 public:
  // `on_replaced` gets the later epoch, once. It must not block, and may be null.
  EpochGuard(const MetadataStateMachine* machine, std::function<void(uint32_t)> on_replaced)
      : machine_(*machine), on_replaced_(std::move(on_replaced)) {}

  // For a process of this cluster that knows this epoch. The state must not lag behind the service's.
  absl::Status CheckEpoch(uint32_t known);
  // The same process has had answers from a service with data. `endpoints` are those of its shard, if it has one.
  void NoteFormerClient(const std::vector<std::string>& endpoints = {});
  absl::Status CheckHasData() const;
  std::vector<std::string> EndpointsOfFormerClients() const;

  // A process that has just started serves no routes until it has asked the shards for their epochs.
  void BeginAsking();
  void EndAsking();
  absl::Status AwaitAnswersOfShards(MonotonicTime deadline) const;

 private:
  const MetadataStateMachine& machine_;
  const std::function<void(uint32_t)> on_replaced_;
  mutable Mutex mutex_;
  mutable ConditionVariable asked_;
  bool is_asking_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_replaced_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_former_clients_ ABSL_GUARDED_BY(mutex_) = false;
  std::set<std::string> endpoints_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
