#include "cluster/workload/spread_prediction.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "cluster/workload/reach.h"

namespace terrane::workload {
namespace {

constexpr double kFewestPredictedCalls = 20;

// Microseconds of CPU time, as docs/internals/spread-costs.md measures them. Only their ratios matter.
constexpr double kProxyForRequest = 55;
constexpr double kProxyForSearch = 40;
constexpr double kProxyForWrite = 20;
constexpr double kProxyForFurtherShard = 16;
constexpr double kProxyForMatch = 1;
constexpr double kShardForLookup = 30;
constexpr double kShardForSearch = 90;
constexpr double kShardForKey = 1.5;
constexpr double kShardForDocument = 8;
constexpr double kShardForWrite = 110;
constexpr double kProxyForCommit = 125;
constexpr double kShardForCommit = 340;
constexpr double kProxyForEntry = 25;
constexpr double kShardForEntry = 130;

enum class Operation : uint8_t { kReadsAll, kReadsOne, kInserts, kChanges, kChangesOne };

// Drivers' commands do not tell one from many in their names, so their matches do.
Operation OperationOf(const RecentQuery& query) {
  if (Inserts(*query.shape)) return Operation::kInserts;
  const std::string name = absl::AsciiStrToLower(query.shape->operation());
  const bool has_one = query.amounts.matches <= query.amounts.calls;
  constexpr std::array<std::string_view, 5> kWrites = {"update", "delete", "replace", "modify", "bulkwrite"};
  if (std::ranges::any_of(kWrites, [&](std::string_view verb) { return name.contains(verb); }))
    return has_one ? Operation::kChangesOne : Operation::kChanges;
  return name == "findone" ? Operation::kReadsOne : Operation::kReadsAll;
}

struct CpuTime {
  double proxies = 0;
  double shards = 0;     // that all have an equal part of
  double one_shard = 0;  // beside those
};

// Adds up the CPU time of queries for a number of shards. With one, the collection is unsharded.
class CpuModel {
 public:
  CpuModel(const v1::Collection& collection, const SpreadCircumstances& circumstances, int shards)
      : collection_(collection),
        circumstances_(circumstances),
        shards_(shards),
        entries_(shards > 1 ? static_cast<double>(GlobalIndexesOfSpread(collection).size()) : 0) {}

  void Add(const RecentQuery& query) {
    const double calls = query.amounts.calls;
    const Operation operation = OperationOf(query);
    const bool changes = operation == Operation::kChanges || operation == Operation::kChangesOne;
    time_.proxies += calls * (kProxyForRequest + (changes || operation == Operation::kInserts ? kProxyForWrite : 0));
    if (operation == Operation::kInserts) return AddInserts(calls);
    if (changes) time_.shards += kShardForWrite * query.amounts.matches;
    const Reach reach = ReachInSpread(collection_, *query.shape);
    if (reach != Reach::kById) time_.proxies += calls * kProxyForSearch;
    const double work = kShardForKey * query.amounts.keys + kShardForDocument * query.amounts.documents;
    if (reach == Reach::kAllShards) return AddSearches(query, operation, work);
    // A list of ids asks as many shards as it has matches, at most.
    const double asked = std::clamp(query.amounts.matches / std::max(calls, 1e-9), 1.0, shards_);
    const double lookups = reach == Reach::kByValue && shards_ > 1 ? asked + 1 : asked;
    time_.proxies += calls * (lookups - 1) * kProxyForFurtherShard + kProxyForMatch * query.amounts.matches;
    time_.shards += reach == Reach::kByValue && shards_ == 1 ? calls * kShardForSearch + work
                                                             : calls * lookups * kShardForLookup + work;
  }

  const CpuTime& time() const { return time_; }

 private:
  void AddInserts(double calls) {
    const double of_document = kShardForWrite + (entries_ > 0 ? kShardForCommit : 0);
    (circumstances_.ids_ascend ? time_.one_shard : time_.shards) += calls * of_document;
    time_.shards += calls * entries_ * kShardForEntry;
    if (entries_ > 0) time_.proxies += calls * (kProxyForCommit + entries_ * kProxyForEntry);
  }

  void AddSearches(const RecentQuery& query, Operation operation, double work) {
    const v1::QueryShape& shape = *query.shape;
    const double calls = query.amounts.calls;
    // Each shard searches for its own first matches. Without an equality, a sorted query mostly wants only those.
    const bool takes_first = operation == Operation::kChangesOne || operation == Operation::kReadsOne;
    const bool is_top =
        !shape.order().empty() && shape.conditions().equal().empty() && shape.conditions().among().empty();
    const bool stops_early = query.amounts.documents <= 4 * std::max(calls, query.amounts.matches) *
                                                            static_cast<double>(circumstances_.present_shards);
    const bool repeats = (takes_first || is_top) && stops_early;
    const double times = repeats ? shards_ / circumstances_.present_shards : 1;
    // The write follows its search in a request of its own.
    const double requests = shards_ + (operation == Operation::kChangesOne && shards_ > 1 ? 1 : 0);
    time_.proxies += calls * (requests - 1) * kProxyForFurtherShard;
    if (operation == Operation::kReadsAll) time_.proxies += kProxyForMatch * query.amounts.matches * times;
    time_.shards += calls * requests * kShardForSearch + work * times;
  }

  const v1::Collection& collection_;
  const SpreadCircumstances& circumstances_;
  const double shards_;
  const double entries_;  // that an insert writes
  CpuTime time_;
};

}  // namespace

std::optional<SpreadPrediction> PredictSpread(const v1::Collection& collection, std::span<const RecentQuery> queries,
                                              const SpreadCircumstances& circumstances) {
  SpreadPrediction prediction{.shards = circumstances.shards};
  CpuModel whole(collection, circumstances, 1);
  CpuModel spread(collection, circumstances, circumstances.shards);
  for (const RecentQuery& query : queries) {
    prediction.calls += query.amounts.calls;
    whole.Add(query);
    spread.Add(query);
  }
  if (prediction.calls < kFewestPredictedCalls || circumstances.shards < 2) return std::nullopt;
  const double machines = circumstances.shards;
  const double shard = whole.time().shards + whole.time().one_shard;
  const double all = whole.time().proxies + shard;
  const CpuTime& after = spread.time();
  const double busiest = after.shards / machines + after.one_shard;
  prediction.relief = shard / (busiest + (after.proxies - whole.time().proxies) / machines);
  prediction.cost = (after.proxies + after.shards + after.one_shard) / all;
  prediction.gain = all / (busiest + after.proxies / machines);
  prediction.gain_without = all / (shard + whole.time().proxies / machines);
  return prediction;
}

std::string Describe(const SpreadPrediction& prediction) {
  return absl::StrFormat(
      "Prediction for its recent requests: a spread over %d shards leaves the busiest one %.0f %% of the CPU time, and "
      "needs %.1f times as much in all. With the spread, %d machines serve %.1f times as many requests as one machine. "
      "Without it, they serve %.1f times as many.",
      prediction.shards, 100 / prediction.relief, prediction.cost, prediction.shards, prediction.gain,
      prediction.gain_without);
}

}  // namespace terrane::workload
