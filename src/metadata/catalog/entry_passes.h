// Hands out the work on global indexes to the proxies, because only they can run transactions. A pass reads all documents of a
// collection, or all entries of an index. Nothing is stored: a pass lasts while its owner keeps asking for it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::metadata {

// Thread-safe; never blocks, and reads no clock.
class EntryPasses {
 public:
  struct Progress {
    bool is_done = false;
    std::string reached;  // all smaller keys are done
    int64_t seen = 0;     // this field and the next ones: as in EntryReport
    int64_t found = 0;
    std::vector<v1::EntryReport::Duplicate> duplicates;  // the first ones
    std::string problem;
    MonotonicTime advanced{};  // when it last got further, or began
  };

  // `first_ticket` is random, so that a report for another leader means nothing here.
  explicit EntryPasses(uint64_t first_ticket) : tickets_(first_ticket / 2) {}

  // Begins the pass unless it runs. `divide` returns its steps, in key order.
  Progress Ask(const std::string& name, const std::function<std::vector<v1::EntryWork>()>& divide, MonotonicTime now);
  // nullopt: it does not run.
  std::optional<Progress> Find(const std::string& name) const;
  void End(const std::string& name);

  // For a proxy. A step that it does not report in time goes to another one.
  v1::EntryWork Exchange(const v1::EntryReport& report, MonotonicTime now);

 private:
  struct Step {
    v1::EntryWork work;
    MonotonicTime taken_until{};
  };
  struct Pass {
    void Take(const v1::EntryReport& report, MonotonicTime now);
    // Null: all are taken.
    Step* FreeStep(MonotonicTime now);

    std::deque<Step> left;
    Progress progress;
    MonotonicTime asked{};
    uint64_t last_ticket = 0;
  };

  mutable Mutex mutex_;
  std::map<std::string, Pass> passes_ ABSL_GUARDED_BY(mutex_);
  uint64_t tickets_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::metadata
