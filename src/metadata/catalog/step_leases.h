// Tells when the owner of a step (v1::CatalogStep) has been silent for too long. Pure.
//
// Only the leader of the metadata service has the leases, and a new one begins them anew. The end of a lease decides
// nothing by itself: the command that ends the step does, and it refuses all later commands of the owner.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>

#include "terrane/v1/metadata_state.pb.h"

namespace terrane::metadata {

class StepLeases {
 public:
  // Owners renew each second. The short one outlasts a renewal that waits for a frozen leader.
  static constexpr std::chrono::seconds kShortLease{8};
  // For temporary collections, for which no client waits.
  static constexpr std::chrono::seconds kLongLease{20};
  // Of the time between two rounds, at most this counts. If the leader stood still, it could hear no renewal.
  static constexpr std::chrono::seconds kLongestRound{1};

  void Renew(const v1::CatalogStep& step) {
    leases_[step.id()] = {.has_come_back = step.stage() == v1::CatalogStep::INTERRUPTED};
  }
  // Call it in each round, with all open steps.
  void Pass(std::chrono::nanoseconds time, const std::map<uint64_t, v1::CatalogStep>& open) {
    std::erase_if(leases_, [&open](const auto& lease) { return !open.contains(lease.first); });
    for (const auto& [id, step] : open) {
      const auto [lease, is_new] = leases_.try_emplace(id);
      if (!is_new) lease->second.silence += std::min<std::chrono::nanoseconds>(time, kLongestRound);
    }
  }
  void Clear() { leases_.clear(); }

  bool HasEnded(const v1::CatalogStep& step) const {
    const auto is_closed = [](const auto& part) { return part.role() == v1::CatalogStep::Part::CLOSED; };
    const bool is_long = step.kind() == v1::CatalogStep::REPLACEMENT && std::ranges::none_of(step.parts(), is_closed);
    const auto lease = leases_.find(step.id());
    return lease != leases_.end() && lease->second.silence >= (is_long ? kLongLease : kShortLease);
  }
  // Whether the owner of an interrupted restore has renewed its lease since.
  bool HasComeBack(const v1::CatalogStep& step) const {
    const auto lease = leases_.find(step.id());
    return step.stage() == v1::CatalogStep::INTERRUPTED && lease != leases_.end() && lease->second.has_come_back &&
           !HasEnded(step);
  }

 private:
  struct Lease {
    std::chrono::nanoseconds silence{0};
    bool has_come_back = false;
  };
  std::map<uint64_t, Lease> leases_;  // by the id of the step
};

}  // namespace terrane::metadata
