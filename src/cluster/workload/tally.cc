#include "cluster/workload/tally.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_join.h"
#include "cluster/workload/duration_scale.h"
#include "cluster/workload/filter_shape.h"
#include "cluster/workload/query_shape.h"
#include "common/base/strings.h"

namespace terrane::workload {
namespace {

constexpr int kMostNames = 4;

void AddName(std::string_view name, google::protobuf::RepeatedPtrField<std::string>* names) {
  if (names->size() < kMostNames && std::find(names->begin(), names->end(), name) == names->end())
    names->Add(std::string(name));
}

void AddWork(const SearchWork& work, v1::QueryFigures* sum) {
  sum->set_keys(sum->keys() + work.keys);
  sum->set_documents(sum->documents() + work.documents);
  sum->set_matches(sum->matches() + work.matches);
  sum->set_scans(sum->scans() || work.scans);
  sum->set_sorts(sum->sorts() || work.sorts);
  for (const SearchWork::Index& index : work.indexes) AddName(index.name, sum->mutable_indexes());
}

void AddFigures(const v1::QueryFigures& more, v1::QueryFigures* sum) {
  sum->set_calls(sum->calls() + more.calls());
  sum->set_errors(sum->errors() + more.errors());
  sum->set_microseconds(sum->microseconds() + more.microseconds());
  AddWork({more.keys(), more.documents(), more.matches(), more.scans(), more.sorts(), {}}, sum);
  for (const std::string& index : more.indexes()) AddName(index, sum->mutable_indexes());
  for (const std::string& application : more.applications()) AddName(application, sum->mutable_applications());
  for (const auto& [path, calls] : more.changed()) AddChanges(path, calls, sum);
  DurationBuckets::Merge(more.durations().counts(), sum->mutable_durations()->mutable_counts());
  sum->set_last_ms(std::max(sum->last_ms(), more.last_ms()));
}

}  // namespace

void Tally::Add(std::string_view key, absl::FunctionRef<v1::QueryShape()> shape, const EndedRequest& request) {
  v1::QueryFigures& figures = FiguresOf(key, shape);
  figures.set_calls(figures.calls() + (request.continues ? 0 : 1));
  figures.set_errors(figures.errors() + (request.failed ? 1 : 0));
  figures.set_microseconds(figures.microseconds() + request.lasted.count());
  figures.set_last_ms(request.ended.count());
  AddWork(request.work, &figures);
  if (request.query != nullptr && !request.query->update.empty()) CountChangedPaths(*request.query, &figures);
  DurationBuckets::Record(request.lasted, figures.mutable_durations()->mutable_counts());
  if (!request.application.empty() && std::ranges::count(figures.applications(), request.application) == 0)
    AddName(Excerpt(request.application), figures.mutable_applications());
  for (const SearchWork::Index& index : request.work.indexes)
    AddUses(index.collection, index.id, request.continues ? 0 : 1);

  v1::LoadSample& sample = SampleAt(request.ended);
  request.writes ? sample.set_writes(sample.writes() + 1) : sample.set_reads(sample.reads() + 1);
  sample.set_errors(sample.errors() + (request.failed ? 1 : 0));
  DurationBuckets::Record(request.lasted, sample.mutable_durations()->mutable_counts());
}

void Tally::AddRefused(WallTime now, int64_t requests) {
  if (requests == 0) return;
  v1::LoadSample& sample = SampleAt(now);
  sample.set_refused(sample.refused() + requests);
}

void Tally::Add(const v1::WorkloadFigures& figures) {
  for (const v1::QueryStatistics& query : figures.queries())
    AddFigures(query.figures(), &FiguresOf(KeyOf(query.shape()), [&] { return query.shape(); }));
  forgotten_calls_ += figures.forgotten_calls();
  for (const v1::IndexUses& index : figures.index_uses())
    AddUses(index.collection_id(), index.index_id(), index.uses());
  for (const v1::LoadSample& more : figures.load()) {
    v1::LoadSample& sum = SampleAt(WallTime(more.began_ms()));
    sum.set_reads(sum.reads() + more.reads());
    sum.set_writes(sum.writes() + more.writes());
    sum.set_errors(sum.errors() + more.errors());
    sum.set_refused(sum.refused() + more.refused());
    DurationBuckets::Merge(more.durations().counts(), sum.mutable_durations()->mutable_counts());
  }
}

void Tally::WriteTo(v1::WorkloadFigures* figures) const {
  for (const auto& [key, query] : queries_) *figures->add_queries() = query;
  figures->set_forgotten_calls(figures->forgotten_calls() + forgotten_calls_);
  for (const auto& [index, uses] : uses_) {
    v1::IndexUses& added = *figures->add_index_uses();
    added.set_collection_id(index.first);
    added.set_index_id(index.second);
    added.set_uses(uses);
  }
  for (const auto& [began, sample] : load_) *figures->add_load() = sample;
}

void Tally::ForgetQueries() {
  queries_.clear();
  forgotten_calls_ = 0;
}

void Tally::ForgetDropped(const std::function<bool(uint32_t)>& exists) {
  constexpr size_t kFewIndexes = 1000;
  if (uses_.size() < std::min(kMostIndexes, std::max(kFewIndexes, 2 * existing_indexes_))) return;
  absl::erase_if(uses_, [&](const auto& entry) { return !exists(entry.first.first); });
  existing_indexes_ = uses_.size();
}

v1::QueryFigures& Tally::FiguresOf(std::string_view key, absl::FunctionRef<v1::QueryShape()> shape) {
  if (const auto known = queries_.find(ToAbsl(key)); known != queries_.end()) return *known->second.mutable_figures();
  if (queries_.size() >= kMostShapes) MakeRoom();
  v1::QueryStatistics& query = queries_[std::string(key)];
  *query.mutable_shape() = shape();
  return *query.mutable_figures();
}

// A quarter goes at once, so that a new shape has a while to show its cost.
void Tally::MakeRoom() {
  std::vector<std::pair<int64_t, std::string>> costs;
  costs.reserve(queries_.size());
  for (const auto& [key, query] : queries_) costs.emplace_back(query.figures().microseconds(), key);
  const auto kept = costs.begin() + std::ssize(costs) / 4;
  std::nth_element(costs.begin(), kept, costs.end());
  for (auto cheap = costs.begin(); cheap != kept; ++cheap)
    forgotten_calls_ += queries_.extract(cheap->second).mapped().figures().calls();
}

v1::LoadSample& Tally::SampleAt(WallTime time) {
  const int64_t began_ms = (time - time % kLoadStep).count();
  if (const auto known = load_.find(began_ms); known != load_.end()) return known->second;
  // By their number, and not by their time, so that one wrong clock cannot end the history.
  while (std::cmp_greater(load_.size(), kLoadHistory / kLoadStep + 1)) load_.erase(load_.begin());
  v1::LoadSample& sample = load_[began_ms];
  sample.set_began_ms(began_ms);
  return sample;
}

void Tally::AddUses(uint32_t collection, uint32_t index, int64_t uses) {
  if (uses_.size() < kMostIndexes || uses_.contains({collection, index})) uses_[{collection, index}] += uses;
}

std::string PlanOf(const v1::QueryFigures& figures) {
  std::vector<std::string> parts;
  if (figures.scans()) parts.emplace_back("scan");
  for (const std::string& index : figures.indexes()) {
    if (!index.empty()) parts.push_back("index " + Excerpt(index));
  }
  // A write that has searched then names its document by the key.
  if (parts.empty() && !figures.indexes().empty()) parts.emplace_back("key");
  if (figures.sorts()) parts.emplace_back("sort");
  return absl::StrJoin(parts, ", ");
}

std::string PlanOf(const SearchWork& work) {
  v1::QueryFigures figures;
  AddWork(work, &figures);
  return PlanOf(figures);
}

}  // namespace terrane::workload
