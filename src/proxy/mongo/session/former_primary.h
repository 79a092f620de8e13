// A driver turns to a new primary at once, and leaves its open transactions at the former one. That member aborts them, or
// their locks would stop other writes for a minute.
#pragma once

#include <memory>

#include "net/frames/loop.h"
#include "proxy/mongo/shared.h"

namespace terrane::mongo {

// Call OnTime once, on a loop. It then runs until it is destroyed.
class FormerPrimary final : public frames::Loop::Watcher, public std::enable_shared_from_this<FormerPrimary> {
 public:
  explicit FormerPrimary(Shared* shared) : shared_(*shared) {}
  void OnReady(uint32_t /*events*/) override {}
  void OnTime() override;

 private:
  void AbortIdleTransactions(MonotonicTime now);

  Shared& shared_;
  bool was_primary_ = false;
  MonotonicTime aborts_until_{};
};

}  // namespace terrane::mongo
