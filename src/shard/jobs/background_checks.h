// All that a replica checks in the background: its own data and, while it leads, whether the replicas agree.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/runtime/periodic.h"
#include "shard/jobs/replica_comparison.h"
#include "shard/jobs/scrubber.h"

namespace terrane::shard {

// Thread-safe.
class BackgroundChecks {
 public:
  // Sets core->check_first. `on_damage`: as in Scrubber::Options. REQUIRES: settings.bytes_per_second > 0
  BackgroundChecks(Core* core, ReplicaId self, const CheckSettings& settings, std::unique_ptr<PeerReplicas> peers,
                   std::function<bool(const absl::Status&)> on_damage)
      : peers_(std::move(peers)),
        scrubber_(core, {.settings = settings, .peers = peers_.get(), .on_damage = std::move(on_damage)}),
        comparison_(core, self, settings, peers_.get()),
        comparing_(std::clamp(settings.FirstDelay(), std::chrono::milliseconds(100), std::chrono::milliseconds(1000)),
                   [this] { comparison_.Run(); }) {
    core->check_first = std::bind_front(&Scrubber::CheckFirst, &scrubber_);
  }

  void Stop() {
    peers_->Stop();
    scrubber_.Stop();
    comparing_.Stop();
  }

  // Does not block.
  terrane::v1::FileCheck Describe() const {
    terrane::v1::FileCheck check = scrubber_.Progress();
    const std::string differs = comparison_.Finding();
    if (!differs.empty()) check.set_damage(check.damage().empty() ? differs : check.damage() + ". Also, " + differs);
    return check;
  }

 private:
  const std::unique_ptr<PeerReplicas> peers_;
  Scrubber scrubber_;
  ReplicaComparison comparison_;
  Periodic comparing_;
};

}  // namespace terrane::shard
