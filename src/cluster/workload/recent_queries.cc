#include "cluster/workload/recent_queries.h"

#include <cmath>
#include <utility>

#include "cluster/workload/query_shape.h"

namespace terrane::workload {

void RecentQueries::Update(const QueryList& all, MonotonicTime now, std::chrono::nanoseconds half_life) {
  const double kept = std::exp2(-std::chrono::duration<double>(now - updated_.value_or(now)) / half_life);
  updated_ = now;
  std::map<std::string, Shapes> earlier = std::exchange(collections_, {});
  for (const v1::QueryStatistics& query : all) {
    const v1::QueryFigures& figures = query.figures();
    const QueryAmounts total{static_cast<double>(figures.calls()), static_cast<double>(figures.keys()),
                             static_cast<double>(figures.documents()), static_cast<double>(figures.matches())};
    const std::string key = KeyOf(query.shape());
    Entry& entry = collections_[query.shape().collection()][key] = std::move(earlier[query.shape().collection()][key]);
    if (entry.total.calls == 0) entry.shape = query.shape();
    if (total.calls < entry.total.calls) entry.total = {};  // the tally was reset
    for (const auto amount :
         {&QueryAmounts::calls, &QueryAmounts::keys, &QueryAmounts::documents, &QueryAmounts::matches})
      entry.recent.*amount = entry.recent.*amount * kept + std::max(0.0, total.*amount - entry.total.*amount);
    entry.total = total;
    entry.scans = figures.scans();
    entry.sorts = figures.sorts();
    entry.changed.clear();
    for (const auto& [path, calls] : figures.changed())
      entry.changed[path] = std::min(1.0, static_cast<double>(calls) / std::max(total.calls, 1.0));
  }
}

std::vector<RecentQuery> RecentQueries::Of(const std::string& collection) const {
  std::vector<RecentQuery> queries;
  const auto shapes = collections_.find(collection);
  if (shapes == collections_.end()) return queries;
  for (const auto& [key, entry] : shapes->second)
    queries.push_back({&entry.shape, entry.recent, entry.scans, entry.sorts, entry.changed});
  return queries;
}

}  // namespace terrane::workload
