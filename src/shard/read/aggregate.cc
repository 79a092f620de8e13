// Runs the part of a pipeline that belongs to the shards.
#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/pipeline/light.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/run.h"
#include "document/pipeline/step.h"
#include "document/search/ranked_filter.h"
#include "shard/read/count.h"
#include "shard/read/page_documents.h"
#include "shard/read/read_path.h"
#include "shard/read/request_query.h"
#include "shard/read/sample.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// What the stages hold when a page ends comes in addition to its results, and the answer must fit into a message.
constexpr int64_t kMostHeldBytes = 16 << 20;
// On a thread that must not block. $unwind can make many documents of few.
constexpr std::chrono::milliseconds kLongestLightPage{2};

class PipelinePage {
 public:
  PipelinePage(const Core* core, const CallState* call, query::Pipeline pipeline,
               const v1::ShardAggregateRequest& request, v1::ShardAggregateResponse* response)
      : core_(*core),
        call_(*call),
        pipeline_(std::move(pipeline)),
        needs_(query::NeedsOf(pipeline_)),
        response_(*response),
        plans_(request.search().explain() ? response->mutable_plans() : nullptr),
        // Each statement, range and page gets other random numbers.
        random_(
            std::hash<std::string>()(StrCat(pipeline_.now_ms(), core->clock->Now().count(), request.range().min()))) {}

  absl::Status Fill(SearchRequest wanted) {
    if (!call_.may_block && !query::IsLight(pipeline_)) return NeedsWorker();
    if (plans_ != nullptr) plans_->set_shard(core_.shard);
    TERRANE_ASSIGN_OR_RETURN(wanted.query.filter, ParseFilter(needs_.matches.filter, pipeline_.now_ms()));
    if (needs_.counts) return Count(std::move(wanted));
    for (size_t i = 0; i < wanted.ranges.size(); ++i) response_.add_ranges();
    if (needs_.sample > 0 && wanted.ReadsWholeRanges(call_)) return Sample(wanted);
    return Search(std::move(wanted));
  }

 private:
  absl::Status Check() const {
    if (!call_.may_block && core_.clock->Now() - began_ > kLongestLightPage) return NeedsWorker();
    return result_bytes_ > query::kMostResultsAtOnce ? query::TooManyResults() : call_.Check(*core_.clock);
  }

  void AddResult(std::string_view document) {
    result_bytes_ += std::ssize(document);
    if (result_bytes_ > query::kMostResultsAtOnce) return;
    AddToPage(document, kUsualPageBytes, response_.mutable_packed());
    v1::RangeProgress& range = *response_.mutable_ranges(static_cast<int>(range_));
    range.set_documents(range.documents() + 1);
  }

  std::unique_ptr<query::Run> NewRun(const query::Pipeline& pipeline) {
    return std::make_unique<query::Run>(
        pipeline, query::RunSettings{.seed = random_.Next(), .is_filtered = true, .check = [this] { return Check(); }},
        [this](std::string_view document) { AddResult(document); });
  }

  absl::Status Count(SearchRequest wanted) {
    TERRANE_ASSIGN_OR_RETURN(const int64_t count, CountPage(core_, call_, std::move(wanted), response_.mutable_ranges(),
                                                            plans_, response_.mutable_work()));
    if (count == 0) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const query::Pipeline sum, query::WithCount(pipeline_, count));
    const auto run = NewRun(sum);
    TERRANE_RETURN_IF_ERROR(run->Add(document::Builder().Finish()));
    return run->Finish();
  }

  absl::Status Sample(SearchRequest& wanted) {
    TERRANE_ASSIGN_OR_RETURN(const auto sample, SampleOf(wanted.ranges, needs_.sample, random_.Next()));
    if (!sample) return Search(std::move(wanted));
    for (const std::string& result : *sample) AddResult(result);
    for (int i = 0; i < response_.ranges_size(); ++i)
      response_.mutable_ranges(i)->set_done(wanted.ranges[i].view != nullptr);
    if (plans_ != nullptr) {
      v1::PlanStage& stage = *plans_->add_chosen();
      stage.set_name("SAMPLE");
      stage.set_documents(std::ssize(*sample));
      stage.set_returned(stage.documents());
    }
    return Check();
  }

  // As search::Query::fields. A group takes its fields by their names. Other steps show their order, which may be that of an
  // index only where MongoDB would use one.
  std::optional<std::vector<std::string>> FieldsToRead(const v1::SearchOptions& options) const {
    const document::FieldSet fields = query::FieldsNeededBy(pipeline_.steps());
    if (fields.is_all()) return std::nullopt;
    const bool only_groups =
        pipeline_.steps().size() == needs_.matches.steps + 1 && pipeline_.steps().back().name == "$group";
    const bool may_reorder = only_groups || (options.in_index_order() && needs_.matches.steps > 0);
    return may_reorder || fields.names().size() <= 1 ? std::optional(fields.names()) : std::nullopt;
  }

  void TellNeeds(SearchRequest* wanted) const {
    search::Query& query = wanted->query;
    query.keeps_failures = needs_.matches.has_expressions;
    query.limit = needs_.limit;
    query.fields = FieldsToRead(*wanted->options);
    if (needs_.streams) query.page_bytes = kUsualPageBytes;
    if (!needs_.streams) wanted->most_read_bytes = INT64_MAX;  // each page sends all its groups
    const bool of_elements = needs_.ignores_order && !wanted->options->distinct().empty();
    query.distinct = of_elements ? wanted->options->distinct() : needs_.distinct;
    // Groups come in the order of their first documents. Only drivers do not know that.
    wanted->by_copy = of_elements || (needs_.ignores_order && wanted->options->of_driver());
    if (!wanted->by_copy || !pipeline_.collation().is_simple()) query.distinct.clear();
    if (query.distinct.empty()) return;
    query.needs = of_elements ? search::Query::Needs::kDistinctElements : search::Query::Needs::kDistinctValues;
  }

  static absl::Status AddMatch(const document::Filter& filter, std::string_view match, query::Run* run) {
    return document::WantsMeta(filter) ? run->Add(document::WithMeta(filter, match)) : run->Add(match);
  }

  absl::Status Search(SearchRequest wanted) {
    TellNeeds(&wanted);
    // A later page follows one that had too much to read.
    wanted.query.in_any_order = wanted.by_copy && wanted.query.fields && !wanted.after;
    if (wanted.query.in_any_order) {
      TERRANE_ASSIGN_OR_RETURN(const bool has_page, TrySearch(wanted));
      if (has_page) return absl::OkStatus();
      wanted.query.in_any_order = false;
    }
    return TrySearch(std::move(wanted)).status();
  }

  // False: the matches came in any order, and were too many for one page. Their groups have given no result yet.
  absl::StatusOr<bool> TrySearch(SearchRequest wanted) {
    const bool by_copy = wanted.by_copy;
    TERRANE_ASSIGN_OR_RETURN(const auto search, ShardSearch::Open(core_, call_, std::move(wanted)));
    std::unique_ptr<query::Run> run = NewRun(pipeline_);
    bool overflows = false;
    while (!overflows) {
      TERRANE_ASSIGN_OR_RETURN(const bool found, search->Next());
      if (!found) break;
      if (!by_copy && search->range() != range_) {  // the results of other shards may belong in between
        if (!needs_.streams) TERRANE_RETURN_IF_ERROR(std::exchange(run, NewRun(pipeline_))->Finish());
        range_ = search->range();
      }
      TERRANE_ASSIGN_OR_RETURN(const std::string_view document, search->Document());
      if (!document.empty()) TERRANE_RETURN_IF_ERROR(AddMatch(search->plans().query.filter, document, run.get()));
      const int64_t held = run->memory_bytes();
      if (result_bytes_ >= kUsualPageBytes || held >= kMostHeldBytes || !run->wants_more()) search->EndPage();
      overflows = held >= 2 * kMostHeldBytes && search->is_unordered();
    }
    search->ReportWork(response_.mutable_work());
    if (overflows || search->has_given_up()) {
      response_.mutable_work()->clear_matches();
      response_.mutable_work()->clear_indexes();
      return false;
    }
    search->ReportRanges(response_.mutable_ranges());
    if (plans_ != nullptr) search->Explain(plans_);
    for (auto i = static_cast<int>(range_); !run->wants_more() && i < response_.ranges_size(); ++i)
      response_.mutable_ranges(i)->set_done(true);
    TERRANE_RETURN_IF_ERROR(run->Finish());
    TERRANE_RETURN_IF_ERROR(Check());
    return true;
  }

  const Core& core_;
  const CallState& call_;
  const query::Pipeline pipeline_;
  const query::Needs needs_;
  v1::ShardAggregateResponse& response_;
  v1::ShardPlans* const plans_;  // null: not wanted
  Random random_;
  const MonotonicTime began_ = core_.clock->Now();
  size_t range_ = 0;  // to which the results belong
  int64_t result_bytes_ = 0;
};

}  // namespace

void ReadPath::Aggregate(const CallState& call, const v1::ShardAggregateRequest* request,
                         v1::ShardAggregateResponse* response, DoneCallback done) {
  BeginSearch(call, request, response, std::move(done), [=, this](SearchRequest wanted) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(query::Pipeline pipeline, query::Pipeline::FromBson(request->pipeline()));
    TERRANE_RETURN_IF_ERROR(
        PipelinePage(core_, &call, std::move(pipeline), *request, response).Fill(std::move(wanted)));
    ReportFirstRange(response);
    if (!request->packs()) Unpack(response);
    return absl::OkStatus();
  });
}

}  // namespace terrane::shard
