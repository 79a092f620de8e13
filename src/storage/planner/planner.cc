// Lists the candidate plans of a query.
#include <algorithm>
#include <tuple>

#include "document/filter/filter_node.h"
#include "document/search/ranked_filter.h"
#include "storage/planner/plan.h"
#include "storage/planner/scans.h"

namespace terrane::search {
namespace {

constexpr size_t kMostUnions = 3;
constexpr size_t kMostBranches = 10'000;
constexpr size_t kMostMergedStreams = 200;
// The conditions beside an $or narrow its branches, unless that copies more intervals than this.
constexpr size_t kMostCopiedIntervals = 100'000;

using Branches = std::vector<std::vector<SharedScan>>;

bool Names(const Conditions& conditions, std::string_view path) {
  return std::ranges::any_of(conditions, [&](const Condition* one) {
    const bool searches = one->source != nullptr && (one->source->text != nullptr || one->source->region != nullptr);
    return one->path == path && (one->single || searches);
  });
}

// Decides only among equal costs, and among the streams for a branch.
auto Promise(const Scan& scan) {
  size_t points = 0;
  while (points < scan.parts.size() && ArePoints(scan.stored[points])) ++points;
  return std::tuple(scan.named.has_value(), scan.helps, scan.exact, points,
                    std::ranges::count_if(scan.bounds, &Bounds::narrows), -std::ssize(scan.parts));
}

// The filter still decides on documents, because they are read anyway.
bool NeedsNoFilter(const Scan& scan) {
  return scan.exact && scan.index != nullptr;
}

bool IsRanked(const SharedScan& scan) {
  return scan->ranked_part.has_value();
}

bool MayBound(const Schema& schema, std::string_view path) {
  return path == "_id" || std::ranges::count(schema.shard_key.paths(), path) > 0 ||
         std::ranges::any_of(schema.indexes, [path](const Index& index) {
           return index.key->kind() != document::IndexKey::Kind::kPlain || index.key->filter() ||
                  std::ranges::count(index.key->parts(), path, &document::SortOrder::Part::path) > 0;
         });
}

// Null unless the plan reads all entries of one scan before it gives a row.
const Scan* GatheredBy(const Plan& plan) {
  const bool gathers = plan.kind == Plan::Kind::kGather || plan.kind == Plan::Kind::kCount;
  return gathers && plan.branches.size() == 1 && plan.branches[0].size() == 1 ? plan.branches[0][0].get() : nullptr;
}

// The key of a spread by a hash must not decide ties.
void EndWithId(TotalOrder* order) {
  constexpr size_t kMostFieldsOfOrder = 32;
  std::vector<document::SortOrder::Part> parts = order->fields.parts();
  if (parts.size() >= kMostFieldsOfOrder || std::ranges::contains(parts, "_id", &document::SortOrder::Part::path))
    return;
  parts.push_back({"_id", order->descending_keys});
  order->fields = document::SortOrder(std::move(parts));
}

class Planner {
 public:
  explicit Planner(Plans* plans)
      : plans_(*plans),
        query_(plans->query),
        schema_(plans->schema),
        filter_(ConditionsOf(query_.filter, [this](std::string_view path) { return MayBound(schema_, path); })),
        read_(PathsReadBy(query_)) {}

  void Run() {
    const Conditions conditions = PointersTo(filter_);
    plans_.documents = ScanOfWantedDocuments(conditions);
    std::vector<SharedScan> scans = ScansOf(conditions, plans_.documents);
    if (scans.empty()) scans.push_back(plans_.documents);  // the forced index cannot serve the filter
    // To find the words of a document costs far more than the trials assume.
    if (std::ranges::any_of(scans, IsRanked) && !document::HasNear(query_.filter))
      std::erase_if(scans, [](const SharedScan& scan) { return !IsRanked(scan) && !scan->named; });
    plans_.order = query_.order ? *query_.order : OrderOfTies(scans);
    if (sorted() && schema_.shard_key.is_spread()) EndWithId(&plans_.order);
    FindCovers();
    std::ranges::stable_sort(scans, std::greater(), [](const SharedScan& scan) { return Promise(*scan); });
    if (AddRanked(scans) || AddUnordered(scans, conditions)) return;
    for (const SharedScan& scan : scans) AddDistinct(scan);
    if (conditions.empty()) KeepLeadingDistinct();
    for (const SharedScan& scan : scans) {
      if (std::optional<Plan> best = Unbeatable(scan)) return plans_.candidates.push_back(*std::move(best));
    }
    for (const SharedScan& scan : scans) AddPlansOf(scan);
    DropOutdone();
    AddUnions(conditions);
    DropHopeless();
  }

 private:
  bool sorted() const { return !query_.sort.parts().empty(); }

  SharedScan ScanOfWantedDocuments(Conditions conditions) const {
    if (schema_.ids == KeyRange()) return ScanOfDocuments(schema_.shard_key, conditions, plans_.collation);
    const Interval ids{schema_.ids.min, schema_.ids.max.value_or(AllValues()[0].max)};
    const Condition wanted{.path = "_id", .single = Bounds{.values = Intersection(AllValues(), {ids}), .exact = true}};
    // These bounds are bytes, whatever the collation of the filter is.
    if (!plans_.collation.is_simple()) conditions.clear();
    conditions.push_back(&wanted);
    auto scan = std::make_shared<Scan>(*ScanOfDocuments(schema_.shard_key, conditions, {}));
    if (!plans_.collation.is_simple()) {
      scan->exact = false;
      scan->unordered = UINT32_MAX;
    }
    return scan;
  }

  // The index would then give the fields of a match in its own order, which it does not do before a spread.
  bool ReadsAddedId(const Index& index) const {
    return index.key->has_added_id() && read_ && std::ranges::contains(*read_, "_id");
  }

  void FindCovers() {
    if (!read_) return;
    std::vector<std::string> paths = *read_;
    for (const document::SortOrder::Part& part : plans_.order.fields.parts()) paths.push_back(part.path);
    for (const Index& index : schema_.indexes) {
      if (ReadsAddedId(index)) continue;
      if (std::optional<Cover> cover = Cover::Of(index, paths)) plans_.covers.push_back(*std::move(cover));
    }
  }

  bool IsCovered(const SharedScan& scan) const { return plans_.CoverOf(scan->index) != nullptr; }
  // If all matches are read at once, all entries of an index may cost less than all documents.
  bool MayReadWhole(const Index& index) const {
    return read_ && !read_->empty() && query_.limit == 0 && query_.page_bytes == 0 && !sorted() &&
           index.types != document::kAnyValueTypes && !ReadsAddedId(index) && Cover::Of(index, *read_).has_value();
  }

  bool MayServe(const Index& index, const Conditions& conditions) const {
    const std::string& first = index.key->parts()[0].path;
    return schema_.forced || index.key->kind() == document::IndexKey::Kind::kWildcard || index.key->sparse() ||
           index.key->derived_parts() != 0 || index.key->filter() || Names(conditions, first) ||
           first == query_.distinct || (sorted() && first == query_.sort.parts()[0].path) || MayReadWhole(index);
  }

  std::vector<SharedScan> ScansOf(const Conditions& conditions, SharedScan documents) const {
    std::vector<SharedScan> scans;
    if (!schema_.forced) scans.push_back(std::move(documents));
    for (const Index& index : schema_.indexes) {
      if (MayServe(index, conditions))
        std::ranges::move(ScansOfIndex(index, conditions, plans_.collation, schema_.forced), std::back_inserter(scans));
    }
    return scans;
  }

  // All shards must choose the same order, so costs have no say. It is that of the narrowest index that has the sort.
  TotalOrder OrderOfTies(const std::vector<SharedScan>& scans) const {
    TotalOrder best{query_.sort};
    if (!sorted()) return best;
    std::optional<std::tuple<size_t, bool, bool, ptrdiff_t>> best_rank;
    for (const SharedScan& scan : scans) {
      const std::optional<Streams> streams = StreamsOf(scan, {query_.sort});
      if (!streams || streams->sorted_parts < query_.sort.parts().size()) continue;
      const size_t fixed = streams->fixed_parts;
      if (scan->index == nullptr && (fixed > 0 || scan->hashed_part)) continue;
      std::vector<document::SortOrder::Part> parts;
      for (size_t i = fixed; i < scan->parts.size() && scan->HasOrder(i); ++i) parts.push_back(scan->parts[i]);
      for (document::SortOrder::Part& part : parts) part.descending = part.descending != streams->backward;
      const auto rank =
          std::tuple(fixed, streams->scan->bounds[fixed].narrows(), scan->index == nullptr, -std::ssize(parts));
      if (best_rank && rank <= *best_rank) continue;
      best_rank = rank;
      best = {document::SortOrder(std::move(parts)), streams->backward};
    }
    return best;
  }

  Plan StreamPlan(std::vector<Streams> streams) const {
    Plan plan{.streams = std::move(streams), .exact = !query_.filter.has_expressions(), .helps = true, .covered = true};
    plan.sorted_parts = plans_.order.fields.parts().size();
    for (const Streams& one : plan.streams) {
      plan.exact = plan.exact && NeedsNoFilter(*one.scan);
      plan.helps = plan.helps && one.scan->helps;
      plan.covered = plan.covered && IsCovered(one.scan);
      plan.sorts = plan.sorts || !one.has_order;
      plan.sorted_parts = std::min(plan.sorted_parts, one.sorted_parts);
    }
    return plan;
  }

  Plan GatherPlan(Branches branches, Plan::Kind kind = Plan::Kind::kGather) const {
    Plan plan{.kind = kind, .branches = std::move(branches), .helps = true, .sorts = sorted()};
    plan.exact = !query_.filter.has_expressions() && std::ranges::all_of(plan.branches, [](const auto& branch) {
      return std::ranges::all_of(branch, [](const SharedScan& scan) { return NeedsNoFilter(*scan); });
    });
    plan.covered = std::ranges::all_of(plan.branches, [this](const auto& branch) {
      return std::ranges::all_of(branch, [this](const SharedScan& scan) { return IsCovered(scan); });
    });
    return plan;
  }

  // A plan that reads nothing but the matches, in their order.
  std::optional<Plan> Unbeatable(const SharedScan& scan) const {
    if (!scan->exact || !scan->tight) return std::nullopt;
    const std::optional<Streams> streams = StreamsOf(scan, plans_.order);
    if (!streams || !streams->has_order || !streams->scan->exact) return std::nullopt;
    return StreamPlan({*streams});
  }

  // False: the order does not begin with the best score or the least distance, or no index has that.
  bool AddRanked(const std::vector<SharedScan>& scans) {
    const auto scan = std::ranges::find_if(scans, IsRanked);
    if (scan == scans.end() || !sorted()) return false;
    const bool is_near = document::HasNear(query_.filter);
    const auto& parts = plans_.order.fields.parts();
    if (parts[0].path != (is_near ? document::kDistancePath : document::kScorePath) || parts[0].descending == is_near)
      return false;
    Plan& plan = plans_.candidates.emplace_back(GatherPlan({{*scan}}, Plan::Kind::kRanked));
    plan.sorts = parts.size() > 1 || plans_.order.descending_keys;
    plan.sorted_parts = 1;
    return true;
  }

  // Only if no other plan can read less, so that it needs no trial.
  bool AddUnordered(const std::vector<SharedScan>& scans, const Conditions& conditions) {
    if (!query_.in_any_order || query_.needs != Query::Needs::kDocuments ||
        std::ranges::any_of(conditions, [](const Condition* one) { return !one->alternatives.empty(); }))
      return false;
    for (const SharedScan& scan : scans) {
      const auto is_rival = [&](const SharedScan& other) {
        return other != scan && other->helps && !ReadsNoMoreThan(*scan, *other);
      };
      if (!IsCovered(scan) || !MayReadWhole(*scan->index) || std::ranges::any_of(scans, is_rival)) continue;
      if (StreamsOf(scan, plans_.order)) return false;  // the key order costs nothing
      plans_.candidates.push_back(GatherPlan({{scan}}, Plan::Kind::kUnordered));
      return true;
    }
    return false;
  }

  // Indexes often begin with the same fields. The trial of each would read as much as the winner.
  void DropOutdone() {
    std::vector<Plan>& candidates = plans_.candidates;
    for (auto plan = candidates.end(); plan != candidates.begin();) {
      const Scan* const scan = GatheredBy(*--plan);
      const auto outdoes = [&](const Plan& other) {
        return &other != &*plan && GatheredBy(other) != nullptr && (other.covered || !plan->covered) &&
               (other.exact || !plan->exact) && ReadsNoMoreThan(*GatheredBy(other), *scan);
      };
      if (scan != nullptr && std::ranges::any_of(candidates, outdoes)) plan = candidates.erase(plan);
    }
  }

  void AddPlansOf(const SharedScan& scan) {
    std::vector<Plan>& candidates = plans_.candidates;
    if (const std::optional<Streams> streams = StreamsOf(scan, plans_.order)) {
      candidates.push_back(StreamPlan({*streams}));
      if (streams->scan == scan) return;
    }
    if (scan->index == nullptr) return candidates.push_back(StreamPlan({{.scan = scan, .has_order = false}}));
    if (!scan->helps && !schema_.forced) {
      if (MayReadWhole(*scan->index)) candidates.emplace_back(GatherPlan({{scan}})).helps = false;
      return;
    }
    bool counts = query_.needs == Query::Needs::kCount && query_.limit == 0 && scan->exact;
    for (size_t i = 0; i < scan->parts.size(); ++i) {  // a document must have only one entry in the bounds
      counts = counts && (!scan->HasArrays(i) || (scan->stored[i].size() == 1 && scan->stored[i][0].point));
    }
    candidates.push_back(GatherPlan({{scan}}, counts ? Plan::Kind::kCount : Plan::Kind::kGather));
  }

  void AddDistinct(const SharedScan& scan) {
    if (query_.distinct.empty() || sorted()) return;
    const auto part = static_cast<size_t>(
        std::ranges::find(scan->parts, query_.distinct, &document::SortOrder::Part::path) - scan->parts.begin());
    if (part == scan->parts.size() ||
        (scan->index == nullptr && (part >= scan->hashed_part.value_or(SIZE_MAX) || query_.distinct == "_id")))
      return;
    if (!scan->HasOrder(part) || !plans_.collation.is_simple() || document::HasNumber(query_.distinct)) return;
    if (scan->HasArrays(part) && (query_.needs != Query::Needs::kDistinctElements || !MeetsAllElements(*scan, part)))
      return;
    plans_.candidates.push_back(GatherPlan({{scan}}, Plan::Kind::kDistinct));
  }

  // Without a filter, no index has fewer entries to jump to than one that begins with the field.
  void KeepLeadingDistinct() {
    const auto leading = std::ranges::find_if(
        plans_.candidates, [this](const Plan& plan) { return plan.branches[0][0]->parts[0].path == query_.distinct; });
    if (leading != plans_.candidates.end()) plans_.candidates = {*leading};
  }

  void AddUnions(const Conditions& conditions) {
    if ((schema_.indexes.empty() && schema_.shard_key.by_insertion()) || schema_.ids != KeyRange()) return;
    size_t unions = 0;
    for (const Condition* any : conditions) {
      Branches branches;
      if (any->alternatives.empty() || ++unions > kMostUnions || !AddBranches(*any, conditions, &branches)) continue;
      const bool has_choices = std::ranges::any_of(branches, [](const auto& scans) { return scans.size() > 1; });
      if (!AddMerge(branches) || has_choices || sorted()) plans_.candidates.push_back(GatherPlan(std::move(branches)));
    }
  }

  // False: some alternative has no scan that helps.
  bool AddBranches(const Condition& any, Conditions beside, Branches* branches) {
    static const auto* const unknown = new Condition;
    std::erase_if(beside, [&](const Condition* one) { return one == &any || one->implied; });
    for (const Condition* one : beside)
      copied_intervals_ += any.alternatives.size() * (1 + (one->single ? one->single->values.size() : 0));
    if (copied_intervals_ > kMostCopiedIntervals) beside = {unknown};
    for (const Conjunction& alternative : any.alternatives) {
      const Conditions own = PointersTo(alternative);
      Conditions all = own;
      all.insert(all.end(), beside.begin(), beside.end());
      std::vector<SharedScan> scans = ScansOf(all, ScanOfDocuments(schema_.shard_key, all, plans_.collation));
      std::erase_if(scans, [&](const SharedScan& scan) {
        return !scan->helps ||
               std::ranges::none_of(scan->parts, [&](const auto& part) { return Names(own, part.path); });
      });
      std::ranges::stable_sort(scans, std::greater(), [](const SharedScan& scan) { return Promise(*scan); });
      if (scans.empty()) {
        const auto inner = std::ranges::find_if(own, [](const Condition* one) { return !one->alternatives.empty(); });
        if (inner == own.end() || !AddBranches(**inner, all, branches)) return false;
      } else {
        branches->push_back(std::move(scans));
      }
      if (branches->size() > kMostBranches) return false;
    }
    return true;
  }

  bool AddMerge(const Branches& branches) {
    std::vector<Streams> merged;
    size_t count = 0;
    for (const std::vector<SharedScan>& scans : branches) {
      std::optional<Streams> streams;
      for (size_t i = 0; !streams && i < scans.size(); ++i) streams = StreamsOf(scans[i], plans_.order);
      if (!streams) return false;
      count += streams->prefixes.size();
      if (count > kMostMergedStreams) return false;
      merged.push_back(*std::move(streams));
    }
    plans_.candidates.push_back(StreamPlan(std::move(merged)));
    return true;
  }

  // An index with the order reads at most the documents that a whole scan reads.
  void DropHopeless() {
    const auto reads_all = [this](const Plan& plan) {
      return !plan.helps && plan.streams.size() == 1 && plan.streams[0].scan == plans_.documents;
    };
    const auto streams = [&](const Plan& plan) {
      return plan.kind == Plan::Kind::kStream && !plan.sorts && !reads_all(plan);
    };
    if (std::ranges::any_of(plans_.candidates, streams)) std::erase_if(plans_.candidates, reads_all);
  }

  Plans& plans_;
  const Query& query_;
  const Schema& schema_;
  const Conjunction filter_;
  const std::optional<std::vector<std::string>> read_;
  size_t copied_intervals_ = 0;
};

}  // namespace

bool Plans::HasOrder() const {
  return !std::ranges::all_of(candidates, &Plan::sorts);
}

bool Plans::HasOrderOfIndex() const {
  const auto is_plain = [](const Streams& streams) {
    const Scan& scan = *streams.scan;
    for (size_t i = streams.fixed_parts; i < scan.parts.size(); ++i) {
      if (scan.HasArrays(i)) return false;
    }
    return scan.index != nullptr && scan.helps;
  };
  return std::ranges::any_of(candidates, [&](const Plan& plan) {
    return plan.kind == Plan::Kind::kStream && !plan.sorts && std::ranges::all_of(plan.streams, is_plain);
  });
}

const Cover* Plans::CoverOf(const Index* index) const {
  const auto found = std::ranges::find(covers, index, &Cover::index);
  return found == covers.end() ? nullptr : &*found;
}

std::shared_ptr<const Plans> MakePlans(Query query, Schema schema) {
  // Only the keys have this order. A sort of documents cannot give it.
  if (!query.sort.parts().empty() && query.sort.parts()[0].path == document::kInsertionField)
    schema = {schema.shard_key};
  auto plans = std::make_shared<Plans>(Plans{.query = std::move(query), .schema = std::move(schema)});
  plans->collation = document::CollationOf(plans->query.filter);
  Planner(plans.get()).Run();
  plans->listed = ListedOr::Of(plans->query.filter);
  return plans;
}

}  // namespace terrane::search
