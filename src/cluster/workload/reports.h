// The two ends of the reports from proxies to the leader of the metadata service. Pure; not thread-safe.
//
// A proxy sends what is new. It also keeps its whole sum, for a new leader, which begins with nothing. Reports and
// receipts may be lost or repeated.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "cluster/workload/tally.h"

namespace terrane::workload {

inline constexpr std::chrono::seconds kBetweenReports(2);

class Reporter {
 public:
  Reporter(std::string proxy, WallTime started) : proxy_(std::move(proxy)), started_(started) {}

  void Add(const v1::WorkloadFigures& figures);
  bool HasNews() const { return open_ || !unsent_.empty() || confirmed_ == 0; }
  // The same one until its receipt has come.
  const v1::WorkloadReport& NextReport();
  // False: the leader has not taken the report. The next one has all that it lacks.
  bool Take(const v1::WorkloadReceipt& receipt);
  void ForgetDropped(const std::function<bool(uint32_t)>& exists) { all_.ForgetDropped(exists); }

 private:
  const std::string proxy_;
  const WallTime started_;
  Tally all_;
  Tally unsent_;
  std::optional<v1::WorkloadReport> open_;
  uint64_t last_number_ = 0;
  uint64_t confirmed_ = 0;  // by the leader; 0: it has nothing
  int64_t reset_ms_ = 0;
};

class ClusterTally {
 public:
  explicit ClusterTally(WallTime began) : began_(began) {}

  v1::WorkloadReceipt Take(const v1::WorkloadReport& report, WallTime now);
  void ResetQueries(WallTime now);

  Tally& tally() { return tally_; }
  const Tally& tally() const { return tally_; }
  // No later request of a proxy that has reported is missing.
  WallTime since() const { return std::min(began_, last_start_.value_or(began_)); }
  WallTime queries_since() const { return std::max(since(), WallTime(reset_ms_)); }

 private:
  struct Proxy {
    uint64_t number = 0;
    WallTime heard{};
  };

  WallTime began_;
  std::optional<WallTime> last_start_;
  int64_t reset_ms_ = 0;
  std::map<std::string, Proxy> proxies_;
  Tally tally_;
};

}  // namespace terrane::workload
