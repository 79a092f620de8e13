#include "metadata/reshard/reshard_plan.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "common/base/status.h"

namespace terrane::metadata {

v1::MovePace PaceOfSenders(const migration::Limits& limits, size_t senders, size_t receivers) {
  int64_t together = limits.shard_mb_per_s * static_cast<int64_t>(std::min(senders, receivers));
  if (together == 0 || (limits.cluster_mb_per_s > 0 && limits.cluster_mb_per_s < together))
    together = limits.cluster_mb_per_s;
  v1::MovePace pace = migration::GovernedPace(limits);
  pace.set_most_mb_per_s(static_cast<double>(together) / static_cast<double>(std::max<size_t>(senders, 1)));
  return pace;
}

v1::SetIndexesStep BuildStepBefore(v1::SetIndexesStep last, bool gains_collated_ids) {
  v1::SetIndexes& entry = *last.mutable_entry();
  // The new collection never had this revision. A shard ignores it once it has the true one.
  entry.set_schema_revision(entry.schema_revision() - 1);
  for (v1::Index& index : *entry.mutable_indexes()) {
    if (!gains_collated_ids || index.name() != "_id_") index.clear_unique();
  }
  return last;
}

absl::Status CheckNoBuildFailed(const std::string& shard, const v1::IndexesStatus& status) {
  for (const v1::CopyIndex& index : status.indexes()) {
    if (index.state() != v1::CopyIndex::FAILED || index.definition().state() == v1::Index::FAILED) continue;
    return InvalidArgument("shard ", shard, " cannot build index ", index.definition().name(), ": ", index.problem());
  }
  return absl::OkStatus();
}

std::vector<std::string> SplitPointsOfSample(std::vector<std::string> keys, int chunks) {
  std::sort(keys.begin(), keys.end());
  std::vector<std::string> points;
  for (size_t i = 1; i < static_cast<size_t>(chunks) && !keys.empty(); ++i) {
    const std::string& key = keys[i * keys.size() / static_cast<size_t>(chunks)];
    if (key > (points.empty() ? keys.front() : points.back())) points.push_back(key);
  }
  return points;
}

bool IsTimeToSwitch(std::chrono::nanoseconds round, std::chrono::nanoseconds round_before,
                    std::chrono::milliseconds max_pause) {
  const bool still_shrinks = round < round_before * 3 / 4;
  return round <= max_pause / 4 && !still_shrinks;
}

bool SparesTransactions(uint32_t attempt, const std::string& setting) {
  int64_t seconds = 0;
  std::chrono::milliseconds left =
      absl::SimpleAtoi(setting, &seconds) ? std::chrono::seconds(seconds) : kUsualTransactionWait;
  for (uint32_t earlier = 1; earlier <= attempt && left.count() > 0; ++earlier) left -= RestBeforeAttempt(earlier);
  return left.count() > 0;
}

std::chrono::milliseconds RestBeforeAttempt(uint32_t attempt) {
  return std::min<std::chrono::milliseconds>(std::chrono::seconds(attempt - 1), std::chrono::seconds(30));
}

}  // namespace terrane::metadata
