#include "cluster/workload/listing.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "cluster/workload/blocks.h"
#include "cluster/workload/duration_scale.h"
#include "cluster/workload/index_advice.h"
#include "common/base/status.h"
#include "document/collection_kind.h"

namespace terrane::workload {
namespace {

constexpr double kP99 = 0.99;

double PercentileMs(const v1::DurationCounts& durations, double share) {
  return DurationBuckets::Percentile(durations.counts(), share);
}

double RankOf(const v1::QueryFigures& figures, v1::ListQueriesRequest::Order order) {
  if (order == v1::ListQueriesRequest::P99) return PercentileMs(figures.durations(), kP99);
  if (order == v1::ListQueriesRequest::READ) return static_cast<double>(figures.keys() + figures.documents());
  return static_cast<double>(order == v1::ListQueriesRequest::CALLS ? figures.calls() : figures.microseconds());
}

}  // namespace

bool IsInScope(std::string_view collection, std::string_view scope) {
  return scope.empty() || collection == scope || collection.substr(0, collection.find('.')) == scope;
}

absl::StatusOr<v1::ListQueriesResponse> ListQueries(const ClusterTally& sum, const v1::ListQueriesRequest& request) {
  if (!v1::ListQueriesRequest::Order_IsValid(request.order()))
    return InvalidArgument("order must be TIME, CALLS, P99 or READ");
  if (request.limit() < 0) return InvalidArgument("limit must not be negative");
  std::vector<std::tuple<double, std::string_view, const v1::QueryStatistics*>> ranked;
  for (const auto& [key, query] : sum.tally().queries()) {
    if (IsInScope(query.shape().collection(), request.scope()))
      ranked.emplace_back(-RankOf(query.figures(), request.order()), key, &query);
  }
  std::ranges::sort(ranked);
  v1::ListQueriesResponse list;
  list.set_shapes(std::ssize(ranked));
  list.set_since_ms(sum.queries_since().count());
  list.set_unused_since_ms(sum.since().count());
  list.set_forgotten_calls(sum.tally().forgotten_calls());
  for (const auto& [rank, key, query] : ranked) {
    if (list.queries_size() == request.limit() && request.limit() > 0) break;
    v1::QueryStatistics& shown = *list.add_queries() = *query;
    shown.set_id(IdOfShapeKey(key));
    // A bucket may reach beyond all that the calls have taken together.
    shown.set_p99_ms(std::min(PercentileMs(query->figures().durations(), kP99),
                              static_cast<double>(query->figures().microseconds()) / 1000));
    shown.set_plan(PlanOf(query->figures()));
    shown.mutable_figures()->clear_durations();
  }
  return list;
}

void AddProposals(v1::ListQueriesResponse* list, const std::function<const v1::Collection*(std::string_view)>& find) {
  for (v1::QueryStatistics& query : *list->mutable_queries()) {
    for (v1::IndexProposal& proposal : ProposeIndexes(query, find)) *query.add_proposals() = std::move(proposal);
  }
}

void AddUnused(const ClusterTally& sum, const v1::Collection& collection, v1::ListQueriesResponse* list) {
  constexpr int kMostUnused = 1000;
  for (const v1::Index& index : collection.indexes()) {
    const bool works_alone = index.unique() || index.prepare_unique() || index.has_expire_after_seconds() ||
                             index.name() == "_id_" || document::IsTimeIndex(collection.options(), index.name());
    if (works_alone || index.hidden() || index.variant() != v1::Index::NO_VARIANT ||
        index.state() != v1::Index::READY || sum.tally().uses().contains({collection.id(), index.id()}) ||
        list->unused_size() >= kMostUnused)
      continue;
    v1::UnusedIndex& unused = *list->add_unused();
    unused.set_collection(collection.name());
    unused.set_name(index.name());
  }
}

v1::ListIndexUsesResponse ListIndexUses(const ClusterTally& sum, uint32_t collection) {
  v1::ListIndexUsesResponse list;
  list.set_since_ms(sum.since().count());
  const Tally::Uses& uses = sum.tally().uses();
  for (auto use = uses.lower_bound({collection, 0}); use != uses.end() && use->first.first == collection; ++use) {
    v1::IndexUses& added = *list.add_uses();
    added.set_collection_id(collection);
    added.set_index_id(use->first.second);
    added.set_uses(use->second);
  }
  return list;
}

v1::GetLoadResponse ListLoad(const ClusterTally& sum, WallTime now) {
  const auto step_of = [](WallTime time) { return time - time % kLoadStep; };
  // The reports about a step arrive a little after its end.
  const WallTime until = step_of(now - kBetweenReports - std::chrono::milliseconds(500));
  const WallTime since = std::min(until, std::max<WallTime>(until - kLoadHistory, step_of(sum.since())));
  v1::GetLoadResponse load;
  load.set_step_ms(WallTime(kLoadStep).count());
  load.set_since_ms(since.count());
  load.set_until_ms(until.count());
  for (const auto& [began_ms, sample] : sum.tally().load()) {
    if (began_ms < since.count() || began_ms >= until.count()) continue;
    v1::LoadSample& shown = *load.add_samples() = sample;
    shown.set_p50_ms(PercentileMs(sample.durations(), 0.5));
    shown.set_p99_ms(PercentileMs(sample.durations(), kP99));
    shown.clear_durations();
  }
  return load;
}

}  // namespace terrane::workload
