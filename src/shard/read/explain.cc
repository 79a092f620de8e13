// Searches a range and says how, in sentences.
#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

void AddStageToPlan(const v1::PlanStage& stage, v1::SearchPlan* plan) {
  constexpr int kMostBounds = 10;
  plan->set_entries(plan->entries() + stage.entries());
  plan->set_documents(plan->documents() + stage.documents());
  if (plan->index().empty()) plan->set_index(stage.index());
  for (const v1::PlanStage::Bounds& bounds : stage.bounds()) {
    if (!stage.index().empty() && plan->bounds_size() < kMostBounds)
      plan->add_bounds(StrCat(bounds.field(), " in ", absl::StrJoin(bounds.intervals(), " ")));
  }
  for (const v1::PlanStage& input : stage.inputs()) AddStageToPlan(input, plan);
}

std::string WhyChosen(const search::Plans& plans, bool by_index, std::string_view hint, const IndexesOfCopy* all) {
  if (hint == "$natural") return "the hint says so";
  if (plans.candidates.size() > 1) return StrCat("that costs the least of ", plans.candidates.size(), " plans");
  if (by_index) return "the index has the matches in their order";
  if (plans.documents->helps) return "the filter names the shard key";
  if (!plans.schema.indexes.empty()) return "the filter has no condition that an index could use";
  const auto is_hidden = [](const CopyIndex& index) { return index.record.definition().hidden(); };
  return all != nullptr && std::ranges::any_of(all->indexes, is_hidden) ? "there is no index that is not hidden"
                                                                        : "there is no index";
}

absl::StatusOr<std::string> ExplainOrder(const Core& core, const CallState& call, std::string_view sort,
                                         SearchRequest wanted) {
  TERRANE_ASSIGN_OR_RETURN(wanted.query.sort, ParseSort(sort));
  wanted.query.page_bytes = kUsualPageBytes;
  wanted.after.reset();
  TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core, call, std::move(wanted)));
  TERRANE_RETURN_IF_ERROR(search->Next().status());
  const search::Plan* const plan = search->chosen();
  if (plan == nullptr) return "no index has the order, so the proxy sorts";
  const search::Index* const index = plan->streams.empty() ? plan->branches[0][0]->index : plan->streams[0].scan->index;
  const std::string name = index != nullptr ? StrCat("index ", index->name) : "the shard key";
  if (!plan->sorts) return index != nullptr ? StrCat(name, " has the order") : "the documents are stored in this order";
  if (plan->sorted_parts > 0) return StrCat(name, " has the first fields of the order, and ties are sorted");
  return plan->helps ? StrCat(name, " leads to few documents, which are sorted")
                     : "there are few documents, which are sorted";
}

absl::Status ExplainPage(const Core& core, const CallState& call, const v1::ShardExplainRequest& request,
                         SearchRequest wanted, v1::ShardExplainResponse* response) {
  v1::SearchPlan& plan = *response->mutable_plan();
  TERRANE_ASSIGN_OR_RETURN(wanted.query.filter, ParseFilter(request.filter(), request.now_ms()));
  wanted.hint = request.hint();
  if (!request.sort().empty()) {
    TERRANE_ASSIGN_OR_RETURN(*plan.mutable_order(), ExplainOrder(core, call, request.sort(), wanted));
  }
  TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core, call, std::move(wanted)));
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const bool found, search->Next());
    if (!found) break;
    TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search->Document());
    if (!document.empty()) plan.set_matches(plan.matches() + 1);
  }
  v1::ShardPlans plans;
  search->Explain(&plans);
  for (const v1::PlanStage& stage : plans.chosen()) AddStageToPlan(stage, &plan);
  plan.set_why(WhyChosen(search->plans(), !plan.index().empty(), request.hint(),
                         core.applier->IndexesOf(CopyId(request.route().copy_id())).get()));
  response->set_done(search->done());
  if (const auto& reached = search->reached()) response->set_resume(EncodeResume(reached->shard_key, reached->id));
  return absl::OkStatus();
}

}  // namespace

void ReadPath::Explain(const CallState& call, const v1::ShardExplainRequest* request,
                       v1::ShardExplainResponse* response, DoneCallback done) {
  BeginSearch(call, request, response, std::move(done), [=, this](SearchRequest wanted) {
    return ExplainPage(*core_, call, *request, std::move(wanted), response);
  });
}

}  // namespace terrane::shard
