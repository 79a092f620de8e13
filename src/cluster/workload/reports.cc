#include "cluster/workload/reports.h"

#include <algorithm>

namespace terrane::workload {

void Reporter::Add(const v1::WorkloadFigures& figures) {
  all_.Add(figures);
  if (confirmed_ != 0 || open_) unsent_.Add(figures);
}

const v1::WorkloadReport& Reporter::NextReport() {
  if (open_) return *open_;
  v1::WorkloadReport& report = open_.emplace();
  report.set_proxy(proxy_);
  report.set_started_ms(started_.count());
  report.set_number(++last_number_);
  report.set_after(confirmed_);
  report.set_reset_ms(reset_ms_);
  (confirmed_ == 0 ? all_ : unsent_).WriteTo(report.mutable_figures());
  unsent_ = {};
  return report;
}

bool Reporter::Take(const v1::WorkloadReceipt& receipt) {
  open_.reset();
  confirmed_ = receipt.number();
  if (receipt.reset_ms() > reset_ms_) {
    reset_ms_ = receipt.reset_ms();
    // A proxy that has started later has only later queries. The leader knows that too.
    if (started_.count() < reset_ms_) {
      all_.ForgetQueries();
      unsent_.ForgetQueries();
    }
  }
  return confirmed_ == last_number_;
}

v1::WorkloadReceipt ClusterTally::Take(const v1::WorkloadReport& report, WallTime now) {
  static constexpr std::chrono::hours kLongestSilence(24);
  if (!proxies_.contains(report.proxy()))
    std::erase_if(proxies_, [now](const auto& entry) { return entry.second.heard + kLongestSilence < now; });
  Proxy& proxy = proxies_[report.proxy()];
  proxy.heard = now;
  // An earlier leader was reset.
  if (report.reset_ms() > reset_ms_) ResetQueries(WallTime(report.reset_ms()));
  if (report.after() == proxy.number) {
    proxy.number = report.number();
    last_start_ = std::max(last_start_.value_or(WallTime()), WallTime(report.started_ms()));
    if (std::max(report.reset_ms(), report.started_ms()) >= reset_ms_) {
      tally_.Add(report.figures());
    } else {
      v1::WorkloadFigures rest = report.figures();
      rest.clear_queries();
      rest.clear_forgotten_calls();
      tally_.Add(rest);
    }
  }
  v1::WorkloadReceipt receipt;
  receipt.set_number(proxy.number);
  receipt.set_reset_ms(reset_ms_);
  return receipt;
}

void ClusterTally::ResetQueries(WallTime now) {
  reset_ms_ = std::max(reset_ms_ + 1, now.count());
  tally_.ForgetQueries();
}

}  // namespace terrane::workload
