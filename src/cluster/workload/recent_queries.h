// What applications have asked lately. The tally counts since its start, and this class lets old calls fade. Pure.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/workload/key_advice.h"
#include "common/base/clock.h"

namespace terrane::workload {

// As in v1::QueryFigures.
struct QueryAmounts {
  double calls = 0;
  double keys = 0;
  double documents = 0;
  double matches = 0;
};

struct RecentQuery {
  const v1::QueryShape* shape = nullptr;
  QueryAmounts amounts;
  bool scans = false;
  bool sorts = false;
  // By path: the share of its calls that change it.
  std::map<std::string, double> changed{};
};

// Not thread-safe.
class RecentQueries {
 public:
  // `all` is the whole tally. What has come since the last call counts fully.
  void Update(const QueryList& all, MonotonicTime now, std::chrono::nanoseconds half_life);
  // Valid until the next Update.
  std::vector<RecentQuery> Of(const std::string& collection) const;
  std::optional<MonotonicTime> updated() const { return updated_; }

 private:
  struct Entry {
    v1::QueryShape shape;
    QueryAmounts total;
    QueryAmounts recent;
    bool scans = false;
    bool sorts = false;
    std::map<std::string, double> changed;
  };
  using Shapes = std::map<std::string, Entry>;

  std::map<std::string, Shapes> collections_;
  std::optional<MonotonicTime> updated_;
};

}  // namespace terrane::workload
