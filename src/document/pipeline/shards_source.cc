// The beginning of a pipeline whose collection is on the shards.
#include <algorithm>
#include <span>

#include "common/base/status.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/rewrite.h"
#include "document/pipeline/source.h"
#include "document/search/ranked_filter.h"

namespace terrane::query {
namespace {

bool CarriesMeta(const Pipeline& pipeline) {
  const document::Filter* const filter = pipeline.ranked_filter();
  return filter != nullptr && document::WantsMeta(*filter);
}

std::unique_ptr<Source> OpenInKeyOrder(const Pipeline& pipeline, const std::string& collection, FlowState* state) {
  Pipeline::Split split = pipeline.SplitForShards();
  if (const std::string needed = ProjectionFor(split.merge.steps(), CarriesMeta(pipeline)); !needed.empty()) {
    absl::StatusOr<Step> project =
        Step::Parse(split.merge.steps()[0].label, "$project", document::Value::Document(needed), pipeline.now_ms());
    std::vector<Step> steps = split.shard.steps();
    if (project.ok()) steps.push_back(*std::move(project));
    split.shard = pipeline.WithSteps(std::move(steps));
  }
  state->host->NoteMerge(collection, split.merge);
  return PipeThrough(split.merge, state->host->Read(collection, split.shard), state);
}

// Whether the proxy can take this step over from the shards at no cost.
bool CostsProxyNothing(const Step& step) {
  if (step.name != "$project") return step.As<Skip>() != nullptr || step.As<Limit>() != nullptr;
  for (const document::Field& field : document::Fields(step.operand.view().AsDocument())) {
    const bool is_flag = field.value.type() == document::Type::kBool || field.value.IsNumber();
    if (!is_flag || (!document::IsTrue(field.value) && field.name != "_id")) return false;
  }
  return true;
}

// For a pipeline that does not begin with a sort. In an order, the shards only filter. So work stays in key order.
bool TakesOrderOfIndex(const Pipeline& pipeline, const std::string& collection, const FlowHost& host,
                       SortedRead* read) {
  if (host.HasHintedOrder(collection)) return !NeedsOf(pipeline.SplitForShards().shard).ignores_order;
  const auto sorts = [](const Step& step) { return step.As<Sort>() != nullptr; };
  if (FirstMatchesOf(pipeline).steps == 0 || std::ranges::any_of(pipeline.steps(), sorts)) return false;
  const Pipeline part = pipeline.SplitForShards().shard;
  const Needs needs = NeedsOf(part);
  const bool is_light =
      needs.limit > 0 || std::ranges::all_of(std::span(part.steps()).subspan(needs.matches.steps), CostsProxyNothing);
  if (needs.streams && is_light) read->preferred = host.PreferredOrder(collection, *read);
  return !read->preferred.empty();
}

// For a pipeline that does not begin with a sort. A later sort promises no order of ties.
bool ShowsNaturalOrder(const Pipeline& pipeline) {
  const Pipeline part = pipeline.SplitForShards().shard;
  const Needs needs = NeedsOf(part);
  return needs.sample == 0 && (needs.streams || (part.steps().back().As<Group>() != nullptr && !needs.ignores_order));
}

// Whether these steps give results before they have all documents.
bool GiveResultsEarly(std::span<const Step> steps) {
  return std::ranges::none_of(
      steps, [](const Step& step) { return step.As<Sort>() != nullptr || step.As<Group>() != nullptr; });
}

// Lets the shards give the order. If they cannot, the pipeline sorts.
class ShardsOrder final : public Source {
 public:
  ShardsOrder(std::unique_ptr<Source> rest, std::function<std::unique_ptr<Source>()> without_order)
      : without_order_(std::move(without_order)), source_(std::move(rest)) {}

  absl::StatusOr<Pulled> Pull(std::string* document) override {
    absl::StatusOr<Pulled> pulled = source_->Pull(document);
    if (!absl::IsUnimplemented(pulled.status()) || !pulled.status().GetPayload(kNoOrder)) return pulled;
    source_ = without_order_();
    return source_->Pull(document);
  }

  static constexpr char kNoOrder[] = "terrane/no-order";

 private:
  const std::function<std::unique_ptr<Source>()> without_order_;
  std::unique_ptr<Source> source_;
};

// A paced read leaves all stages but the first matches to the proxy, so that it can continue after any document.
std::unique_ptr<Source> OpenInOrder(const Pipeline& pipeline, const std::string& collection, bool may_use_index,
                                    FlowState* state) {
  const std::span<const Step> steps = pipeline.steps();
  FirstMatches matches = FirstMatchesOf(pipeline);
  const Sort* const sort = matches.steps < steps.size() ? steps[matches.steps].As<Sort>() : nullptr;
  // Shards sort by the collation of the filter.
  SortedRead read{.filter = pipeline.collation().InFilter(matches.filter),
                  .keeps_failures = matches.has_expressions,
                  .now_ms = pipeline.now_ms(),
                  .sort = sort != nullptr ? sort->order.ToBson() : ""};
  if (document::Collation::OfFilter(read.filter) != pipeline.collation())
    return OpenInKeyOrder(pipeline, collection, state);
  std::span<const Step> later = steps.subspan(matches.steps + (sort != nullptr ? 1 : 0));
  read.is_paced = state->pace() != nullptr && collection.empty() &&
                  (state->pace()->only_finds ? std::ranges::all_of(later, CostsProxyNothing) : GiveResultsEarly(later));
  const auto needs_order = [&] {
    return sort != nullptr || TakesOrderOfIndex(pipeline, collection, *state->host, &read) ||
           (state->host->LacksNaturalOrder(collection, read) && ShowsNaturalOrder(pipeline));
  };
  if (!may_use_index || !needs_order()) {
    if (!read.is_paced || sort != nullptr || pipeline.ranked_filter() != nullptr)
      return OpenInKeyOrder(pipeline, collection, state);
    read.in_key_order = true;
  }
  if (!later.empty()) read.distinct = FieldOfFirsts(later[0]);
  if (!matches.has_expressions && !later.empty() && later[0].As<Skip>() != nullptr) {
    read.skip = later[0].As<Skip>()->count;
    later = later.subspan(1);
  }
  read.limit = NeededDocuments(later).value_or(0);
  std::vector<Step> rest(steps.begin(),
                         steps.begin() + (matches.has_expressions ? static_cast<ptrdiff_t>(matches.steps) : 0));
  rest.insert(rest.end(), later.begin(), later.end());
  read.projection = ProjectionFor(rest, CarriesMeta(pipeline));
  std::unique_ptr<Source> sorted = state->host->ReadSorted(collection, read);
  if (sorted == nullptr) return OpenInKeyOrder(pipeline, collection, state);
  const Pipeline merge = pipeline.WithSteps(std::move(rest));
  state->host->NoteMerge(collection, merge);
  return std::make_unique<ShardsOrder>(PipeThrough(merge, std::move(sorted), state), [pipeline, collection, state] {
    return OpenInOrder(pipeline, collection, /*may_use_index=*/false, state);
  });
}

}  // namespace

absl::Status NoOrder() {
  absl::Status status = absl::UnimplementedError("no index has the order");
  status.SetPayload(ShardsOrder::kNoOrder, absl::Cord("1"));
  return status;
}

std::unique_ptr<Source> OpenOnShards(const Pipeline& pipeline, const std::string& collection, FlowState* state) {
  return OpenInOrder(pipeline, collection, /*may_use_index=*/true, state);
}

}  // namespace terrane::query
