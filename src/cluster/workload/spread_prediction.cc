#include "cluster/workload/spread_prediction.h"

#include <algorithm>
#include <array>
#include <map>
#include <ranges>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "cluster/workload/filter_shape.h"
#include "cluster/workload/reach.h"
#include "document/shard_key.h"

namespace terrane::workload {
namespace {

constexpr double kFewestPredictedCalls = 20;

// Microseconds of CPU time, as docs/internals/spread-costs.md measures them. Only their ratios matter.
constexpr double kProxyForRequest = 55;
constexpr double kProxyForSearch = 40;
constexpr double kProxyForWrite = 20;
constexpr double kProxyForFurtherShard = 30;
constexpr double kProxyForMatch = 1;
constexpr double kShardForLookup = 30;
constexpr double kShardForSearch = 110;
constexpr double kShardForKey = 1.5;
constexpr double kShardForDocument = 6;
constexpr double kShardForWrite = 110;
constexpr double kShardForSync = 190;  // the writes of one shard share it
constexpr double kProxyForCommit = 200;
constexpr double kShardForCommit = 400;
constexpr double kProxyForEntry = 25;
constexpr double kShardForEntry = 130;
// In a spread by a hash, for the order of `_id`.
constexpr double kShardForIdIndex = 10;
constexpr double kTimesForScanByIds = 3;

// Shards with equal parts of the data still get unequal parts of the requests.
constexpr double kBusiestShardOverMean = 1.15;

constexpr double kLeastLeadOfCostlierKey = 1.15;
constexpr size_t kMostCandidateFields = 4;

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
  CpuModel(const v1::Collection& collection, const SpreadCircumstances& circumstances, const SpreadKey& key, int shards)
      : collection_(collection),
        circumstances_(circumstances),
        key_(key),
        shards_(shards),
        entries_(shards > 1 ? static_cast<double>(GlobalIndexesOfSpread(collection, key.field).size()) : 0) {}

  void Add(const RecentQuery& query) {
    const double calls = query.amounts.calls;
    const Operation operation = OperationOf(query);
    const bool changes = operation == Operation::kChanges || operation == Operation::kChangesOne;
    time_.proxies += calls * (kProxyForRequest + (changes || operation == Operation::kInserts ? kProxyForWrite : 0));
    if (operation == Operation::kInserts) return AddInserts(calls);
    if (changes) AddChanges(query);
    const Reach reach = ReachInSpread(collection_, *query.shape, key_.field);
    // A lookup of `_id` in its global index is cheaper than a search.
    const bool names_id = ReachInSpread(collection_, *query.shape, "") == Reach::kById;
    if (!names_id || reach == Reach::kAllShards) time_.proxies += calls * kProxyForSearch;
    const double work = kShardForKey * query.amounts.keys + kShardForDocument * query.amounts.documents;
    if (reach == Reach::kAllShards) return AddSearches(query, operation, work);
    if (reach == Reach::kByField) return AddSearchesByField(query, operation, work);
    // A list of ids asks as many shards as it has matches, at most.
    const double asked = std::clamp(query.amounts.matches / std::max(calls, 1e-9), 1.0, shards_);
    const double lookups = reach == Reach::kByValue && shards_ > 1 ? asked + 1 : asked;
    time_.proxies += calls * (lookups - 1) * kProxyForFurtherShard + kProxyForMatch * query.amounts.matches;
    time_.shards += reach == Reach::kByValue && shards_ == 1 ? calls * kShardForSearch + work
                                                             : calls * lookups * kShardForLookup + work;
  }

  const CpuTime& time() const { return time_; }

 private:
  bool is_hashed() const { return !key_.field.empty(); }

  // For requests that follow the values of the field.
  void AddByValues(double time) {
    time_.one_shard += time * key_.values.commonest;
    time_.shards += time * (1 - key_.values.commonest);
  }

  // The more shards divide the writes, the fewer of them share a sync.
  double TimeOfSyncs(double writes) const { return writes * kShardForSync * (1 - 1 / shards_); }

  void AddEntries(double documents) {
    time_.shards += documents * entries_ * kShardForEntry;
    if (entries_ > 0) time_.proxies += documents * (kProxyForCommit + entries_ * kProxyForEntry);
  }

  void AddInserts(double calls) {
    const double time =
        calls * (kShardForWrite + (entries_ > 0 ? kShardForCommit : 0) + (is_hashed() ? kShardForIdIndex : 0));
    AddByValues(is_hashed() || !circumstances_.ids_ascend ? time + TimeOfSyncs(calls) : 0);
    if (!is_hashed() && circumstances_.ids_ascend) time_.one_shard += time;
    AddEntries(calls);
  }

  void AddChanges(const RecentQuery& query) {
    time_.shards += kShardForWrite * query.amounts.matches +
                    TimeOfSyncs(std::min(query.amounts.matches, query.amounts.calls * shards_));
    if (!IsByField(key_.field)) return;
    const auto pattern = document::ShardKeyPattern::OfSpread(key_.field);
    double share = 0;
    for (const auto& [path, of_path] : query.changed) {
      if (pattern.ok() && path != "_id" && pattern->DependsOn(path)) share = std::max(share, of_path);
    }
    // A transaction deletes the document, inserts it under the new key, and takes its values again.
    const double moved = share * query.amounts.matches;
    time_.shards += moved * (2 * kShardForCommit + kShardForWrite);
    time_.proxies += moved * kProxyForCommit;
    AddEntries(2 * moved);
  }

  void AddSearchesByField(const RecentQuery& query, Operation operation, double work) {
    const double calls = query.amounts.calls;
    const bool lists = !std::ranges::contains(query.shape->conditions().equal(), key_.field);
    const double asked = lists ? std::clamp(query.amounts.matches / std::max(calls, 1e-9), 1.0, shards_) : 1;
    const double requests = asked + (operation == Operation::kChangesOne ? 1 : 0);
    time_.proxies += calls * (requests - (key_.values.has_arrays ? 0 : 1)) * kProxyForFurtherShard;
    if (operation == Operation::kReadsAll) time_.proxies += kProxyForMatch * query.amounts.matches;
    AddByValues(calls * requests * kShardForSearch + work / TimesRepeated(query, operation, PresentShardsOf(query)));
    if (key_.values.has_arrays) time_.one_shard += calls * kShardForSearch;
  }

  // How many shards a query has asked while it was counted.
  double PresentShardsOf(const RecentQuery& query) const {
    const Reach reach = ReachInSpread(collection_, *query.shape, FieldOfSpread(collection_));
    return reach == Reach::kAllShards ? circumstances_.present_shards : 1;
  }

  // Each shard searches for its own first matches. Without an equality, a sorted query mostly wants only those.
  double TimesRepeated(const RecentQuery& query, Operation operation, double shards) const {
    const v1::QueryShape& shape = *query.shape;
    const bool takes_first = operation == Operation::kChangesOne || operation == Operation::kReadsOne;
    const bool is_top =
        !shape.order().empty() && shape.conditions().equal().empty() && shape.conditions().among().empty();
    // The workers of a queue read many documents that others take first.
    const bool is_queue = takes_first && !shape.order().empty() && !query.sorts;
    const bool stops_early =
        is_queue ||
        query.amounts.documents <= 4 * std::max(query.amounts.calls, query.amounts.matches) * PresentShardsOf(query);
    return (takes_first || is_top) && stops_early ? shards : 1;
  }

  void AddSearches(const RecentQuery& query, Operation operation, double work) {
    const double calls = query.amounts.calls;
    const double times = TimesRepeated(query, operation, shards_ / PresentShardsOf(query));
    // Pipelines mostly group, so they need no order.
    const bool scans_by_ids = is_hashed() && query.scans && query.shape->order().empty() &&
                              operation != Operation::kChanges && !query.shape->filter().starts_with('[');
    if (scans_by_ids) work *= kTimesForScanByIds;
    // The write follows its search in a request of its own.
    const double requests = shards_ + (operation == Operation::kChangesOne && shards_ > 1 ? 1 : 0);
    time_.proxies += calls * (requests - 1) * kProxyForFurtherShard;
    if (operation == Operation::kReadsAll) time_.proxies += kProxyForMatch * query.amounts.matches * times;
    time_.shards += calls * requests * kShardForSearch + work * times;
  }

  const v1::Collection& collection_;
  const SpreadCircumstances& circumstances_;
  const SpreadKey& key_;
  const double shards_;
  const double entries_;  // that an insert writes
  CpuTime time_;
};

// The fields that most calls compare with one value.
std::vector<std::string> CandidateFields(std::span<const RecentQuery> queries) {
  std::map<std::string, double> calls;
  for (const RecentQuery& query : queries) {
    for (const std::string& path : query.shape->conditions().equal()) {
      if (IsByField(path) && document::ShardKeyPattern::OfSpread(path).ok()) calls[path] += query.amounts.calls;
    }
  }
  std::vector<std::string> fields(std::from_range, std::views::keys(calls));
  std::ranges::stable_sort(fields, std::greater(), [&calls](const std::string& path) { return calls[path]; });
  fields.resize(std::min(fields.size(), kMostCandidateFields));
  return fields;
}

}  // namespace

std::optional<SpreadPrediction> PredictSpread(const v1::Collection& collection, std::span<const RecentQuery> queries,
                                              const SpreadCircumstances& circumstances, const SpreadKey& key) {
  SpreadPrediction prediction{.field = key.field, .shards = circumstances.shards};
  const SpreadKey none;
  CpuModel whole(collection, circumstances, none, 1);
  CpuModel spread(collection, circumstances, key, circumstances.shards);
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
  const double busiest = kBusiestShardOverMean * after.shards / machines + after.one_shard;
  prediction.relief = shard / (busiest + (after.proxies - whole.time().proxies) / machines);
  prediction.cost = (after.proxies + after.shards + after.one_shard) / all;
  prediction.gain = all / (busiest + after.proxies / machines);
  prediction.gain_without = all / (shard + whole.time().proxies / machines);
  return prediction;
}

std::optional<SpreadPrediction> PredictBestSpread(const v1::Collection& collection,
                                                  std::span<const RecentQuery> queries,
                                                  const SpreadCircumstances& circumstances,
                                                  const ValuesOfField& values_of) {
  const std::optional<SpreadPrediction> of_ranges = PredictSpread(collection, queries, circumstances);
  if (!of_ranges) return std::nullopt;
  const auto predict = [&](const SpreadKey& key) {
    return PredictSpread(collection, queries, circumstances, key).value_or(SpreadPrediction());
  };
  SpreadPrediction best = *of_ranges;
  const auto wins = [&best](const SpreadPrediction& other) {
    return other.relief > best.relief * (IsByField(best.field) ? 1 : kLeastLeadOfCostlierKey);
  };
  if (const SpreadPrediction of_ids = predict({"_id"}); wins(of_ids)) best = of_ids;
  for (const std::string& field : CandidateFields(queries)) {
    if (!wins(predict({field}))) continue;
    const std::optional<FieldValues> values = values_of(field);
    if (!values) return std::nullopt;
    if (const SpreadPrediction of_field = predict({field, *values}); wins(of_field)) best = of_field;
  }
  return best;
}

std::string DescribeKey(const std::string& field) {
  return field.empty() ? "ranges of _id" : "the hash of " + Excerpt(field);
}

std::string Describe(const SpreadPrediction& prediction) {
  return absl::StrFormat(
      "Prediction for its recent requests: a spread by %s over %d shards leaves the busiest one %.0f %% of the CPU "
      "time, and "
      "needs %.1f times as much in all. With the spread, %d machines serve %.1f times as many requests as one machine. "
      "Without it, they serve %.1f times as many.",
      DescribeKey(prediction.field), prediction.shards, 100 / prediction.relief, prediction.cost, prediction.shards,
      prediction.gain, prediction.gain_without);
}

}  // namespace terrane::workload
