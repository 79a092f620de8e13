#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/runtime/scheduler.h"
#include "document/expression/expression.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/pipeline/flow.h"
#include "document/pipeline/light.h"
#include "document/pipeline/needs.h"
#include "document/pipeline/pipeline.h"
#include "document/projection.h"
#include "document/search/ranked_filter.h"
#include "net/rpc/status.h"
#include "proxy/pipeline/merge_plan.h"
#include "proxy/pipeline/pipeline_reads.h"
#include "proxy/pipeline/pipeline_writer.h"
#include "proxy/read/page_deadline.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {
namespace {

constexpr int64_t kAnswerBytes = 1 << 20;

// Pulls the results from the pipeline's flow, and hands them to the client or to the writer of $out or $merge. Computing
// them can take long, so only small, light ones run on the threads that read answers.
class AggregateStatement {
 public:
  AggregateStatement(const StatementContext& context, const v1::AggregateRequest& request,
                     std::optional<v1::DocumentFormat> of_find, FindStream* stream)
      : context_{.statement = context,
                 .collection = request.collection(),
                 .read = request.read(),
                 .deadline = PageDeadline(context),
                 .show_life = [this] { return ShowLife(); },
                 .search = request.search(),
                 .moment = MomentFor(context, request.read()),
                 .has_no_order = of_find && !context.collection->is_view()},
        format_(of_find.value_or(request.format())),
        is_find_(of_find.has_value()),
        stream_(stream) {}

  Task<> Run(const v1::AggregateRequest& request) {
    TERRANE_CO_RETURN_IF_ERROR(Plan(request));
    if (context_.read.after_time() != 0)
      TERRANE_CO_RETURN_IF_ERROR(co_await AwaitTime(context_.statement, context_.read.after_time()));
    BeginFlow();
    absl::Status status = co_await Produce();
    EndFlow();
    if (writer_ != nullptr) {
      const absl::Status closed = co_await writer_->Close(status);
      status = status.ok() ? OfWriter(closed) : closed;
    }
    if (status.ok()) WriteAnswer();
    // The error loses its reason. Clients send a request again if that says that it was not begun.
    if (has_merged_ && (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)))
      co_return MakeStatus(status.code(), "a part of the results may be written: ", MessageOf(status));
    // With this reason, the proxy would begin again.
    co_return has_given_results_&& IsCollectionReplaced(status) ? Unavailable(MessageOf(status)) : status;
  }

 private:
  absl::Status Plan(const v1::AggregateRequest& request) {
    TERRANE_RETURN_IF_ERROR(CheckRead(context_.read));
    TERRANE_ASSIGN_OR_RETURN(std::string stages, Stages(request));
    stages = query::Pipeline::PinCollations(std::move(stages), Icu());
    const int64_t now_ms = context_.statement.NowMs();
    auto pipeline = query::Pipeline::Parse(stages, now_ms);
    const OpenCollection* const own = context_.statement.collection.get();
    if (pipeline.ok() && own != nullptr && !own->collation.is_simple() && !query::Pipeline::NamesCollation(stages))
      pipeline = pipeline->WithCollation(own->collation.PinnedToIcu(Icu()));
    if (!pipeline.ok()) return rpc::WithReason(pipeline.status(), v1::ErrorDetail::BAD_FILTER);
    TERRANE_RETURN_IF_ERROR(rpc::WithReason(CheckRanking(stages, *pipeline), v1::ErrorDetail::BAD_FILTER));
    const bool only_reads = context_.statement.plans != nullptr && pipeline->output() != nullptr;
    pipeline_ = only_reads ? pipeline->WithoutOutput() : *std::move(pipeline);
    if (context_.statement.collection == nullptr && !pipeline_.makes_documents())
      return InvalidArgument("a pipeline without a collection must begin with $documents");
    // The results are complete only here, so the projection is applied here. If they are stored documents, they match
    // the filter.
    const std::string filter = pipeline_.ranked_filter() != nullptr ? query::FirstMatchesOf(pipeline_).filter
                               : pipeline_.keeps_documents()        ? pipeline_.filter()
                                                                    : std::string();
    TERRANE_ASSIGN_OR_RETURN(PlannedProjection projection,
                             PlanProjection(request.format(), request.projection(), filter, now_ms));
    projection_ = std::move(projection.parsed);
    if (projection_.uses_match()) {
      TERRANE_ASSIGN_OR_RETURN(matched_, document::Filter::Parse(filter));
    }
    evaluation_.emplace(now_ms, static_cast<uint64_t>(now_ms), pipeline_.collation());
    if (pipeline_.output() != nullptr) TERRANE_RETURN_IF_ERROR(MakeWriter(*pipeline_.output()));
    may_spill_ = request.allow_disk_use();
    if (const std::optional<Demand> demand = stream_->FirstDemand()) first_batch_ = demand->room.documents;
    return absl::OkStatus();
  }

  void BeginFlow() {
    flow_.reset();
    reads_.emplace(&context_, pipeline_, projection_.keeps_everything() && query::IsLight(pipeline_) && !reads_view());
    const std::optional<Demand> demand = stream_->FirstDemand();
    // An empty first batch still reports the mistakes that only shards find.
    const bool renews_moment = demand && demand->may_be_short && demand->room.documents > 0 &&
                               context_.moment != nullptr && writer_ == nullptr && context_.statement.plans == nullptr;
    if (demand && (demand->reads_anew || renews_moment)) reads_->BeginBatch(demand->room);
    const query::RunSettings settings{.seed = static_cast<uint64_t>(Now().count()),
                                      .check = [this] { return MayContinue(); },
                                      .spill = may_spill_ ? environment().spill : nullptr};
    flow_.emplace(writer_ != nullptr ? pipeline_.WithoutOutput() : pipeline_, settings, &*reads_);
    reads_->SettlePace();
    answer_ = {};
    unwritten_.clear();
    bytes_ = 0;
    if (context_.moment != nullptr && (reads_view() || !pipeline_.OtherCollections().empty()))
      context_.moment->Choose();
  }

  absl::Status CheckRanking(std::string_view stages, const query::Pipeline& pipeline) const {
    const document::Filter* const filter = pipeline.ranked_filter();
    const document::MetaUse use = document::MetaUsedBy(stages);
    if (filter == nullptr) return !use.any() || reads_view() ? absl::OkStatus() : document::CheckMetaUse(use, {});
    if (document::HasNear(*filter) && !document::WantsMeta(*filter) && !is_find_ && context_.search.distinct().empty())
      return InvalidArgument("$near sorts, which $match does not; use $geoNear or $geoWithin");
    return document::CheckMetaUse(use, *filter);
  }

  static absl::StatusOr<std::string> Stages(const v1::AggregateRequest& request) {
    if (request.format() != v1::EXTENDED_JSON) return request.pipeline();
    const auto value = document::ValueFromJson(request.pipeline(), document::JsonMode::kQuery);
    const absl::Status bad =
        !value.ok() ? Annotate(value.status(), "pipeline")
        : value->type() != document::Type::kArray
            ? InvalidArgument("pipeline: expected an array of stages, such as [{\"$match\": {\"total\": 5}}]")
            : absl::OkStatus();
    if (!bad.ok()) return rpc::WithReason(bad, v1::ErrorDetail::BAD_FILTER);
    return std::string(value->view().AsDocument());
  }

  absl::Status MakeWriter(const query::Output& output) {
    stage_ = output.replaces_collection ? "$out" : "$merge";
    if (context_.statement.caller->attachment() != nullptr) {
      return rpc::WithReason(FailedPrecondition(stage_, " cannot run in a transaction or at a snapshot"),
                             v1::ErrorDetail::NOT_IN_TRANSACTION);
    }
    if (environment().administer == nullptr) return FailedPrecondition(stage_, " needs the metadata service");
    const OpenCollection* const own = context_.statement.collection.get();
    const document::Collation of_source = own != nullptr ? own->collation.PinnedToIcu(Icu()) : document::Collation();
    TERRANE_RETURN_IF_ERROR(CheckCollationOfOutput(output, pipeline_.collation(), of_source));
    context_.read.clear_or_stale();  // what it stores must not rest on outdated names
    writer_ = output.replaces_collection ? PipelineWriter::ForOut(&context_, &output)
                                         : PipelineWriter::ForMerge(&context_, &output, pipeline_.now_ms());
    return absl::OkStatus();
  }

  const StatementEnvironment& environment() const { return context_.environment(); }
  uint32_t Icu() const {
    const OpenCollection* const own = context_.statement.collection.get();
    return own != nullptr ? own->icu : environment().calls->table->Get()->request_settings().icu();
  }
  bool reads_view() const {
    return context_.statement.collection != nullptr && context_.statement.collection->is_view();
  }
  MonotonicTime Now() const { return context_.statement.clock().Now(); }

  // On the thread of the request, it only asks for the first page.
  Task<> Produce() {
    if (writer_ != nullptr) TERRANE_CO_RETURN_IF_ERROR(OfWriter(co_await writer_->Open()));
    const std::vector<NamedView> views = reads_->ViewsReadBy(pipeline_);
    if (!views.empty()) {
      const v1::ReadOptions read = writer_ != nullptr ? v1::ReadOptions() : context_.read;
      TERRANE_CO_RETURN_IF_ERROR(co_await ConfirmViews(environment().calls, views, read, context_.deadline()));
    }
    if (writer_ != nullptr || pipeline_.makes_documents() || reads_view() || !views.empty())
      TERRANE_CO_RETURN_IF_ERROR(co_await OnExecutor(environment().executor));
    while (true) {
      TERRANE_CO_ASSIGN_OR_RETURN(const query::Pulled pulled, PullResults());
      if (pulled == query::Pulled::kEnd) EndFlow();
      absl::Status status;
      const bool writes = !unwritten_.empty() && pulled != query::Pulled::kWaiting;
      if (writes) {
        status = OfWriter(co_await WriteResults());
      } else if (flow_ && (reads_->IsBatchFull() || (!answer_.documents.empty() && !HoldsResults()) || IsSilent())) {
        if (!has_given_results_ && !answer_.documents.empty() && confirmations_left_-- > 0)
          TERRANE_CO_RETURN_IF_ERROR(co_await reads_->ConfirmMomentOfJoin());
        if (reads_->must_begin_again()) {
          BeginAgain();
          continue;
        }
        status = co_await Answer();
      } else if (flow_) {
        TERRANE_CO_RETURN_IF_ERROR(co_await reads_->Continue());
        if (reads_->must_begin_again()) BeginAgain();
        continue;
      }
      if (!flow_) co_return status;
      status.Update(co_await OnExecutor(environment().executor));  // also after an error, which frees the flow
      TERRANE_CO_RETURN_IF_ERROR(status);
      if (!writes) last_answer_ = Now();  // or signs of life could keep a slow statement from reading
    }
  }

  void BeginAgain() {
    context_.statement.caller->NoteResent();
    BeginFlow();
  }

  absl::StatusOr<query::Pulled> PullResults() {
    reads_->BeginTurn();
    query::Pulled pulled = query::Pulled::kDocument;
    std::string result;
    while (pulled == query::Pulled::kDocument && bytes_ < kAnswerBytes && !reads_->IsBatchFull()) {
      TERRANE_ASSIGN_OR_RETURN(pulled, flow_->Pull(&result));
      if (pulled == query::Pulled::kDocument) TERRANE_RETURN_IF_ERROR(Add(result));
    }
    TERRANE_RETURN_IF_ERROR(MayContinue());
    return pulled;
  }

  void EndFlow() {
    flow_.reset();
    memory_.Force(0);
  }

  Task<> WriteResults() {
    bytes_ = 0;
    reads_->KeepResults();
    has_merged_ = !pipeline_.output()->replaces_collection;
    return writer_->Write(std::exchange(unwritten_, {}));
  }
  absl::Status OfWriter(const absl::Status& status) const {
    return status.ok() ? status : Annotate(UnlessGone(status, writer_->target()), stage_);
  }

  // While the first batch is incomplete, the pipeline can begin again at a later moment.
  bool HoldsResults() const {
    return !has_given_results_ && context_.moment != nullptr && bytes_ < kAnswerBytes &&
           std::ssize(answer_.documents) <= first_batch_;
  }

  absl::Status MayContinue() {
    const frames::Call* const caller = context_.statement.caller;
    Scheduler::TakeTurn(caller->user(), caller->deadline(), [caller] { return caller->cancelled(); });
    if (caller->cancelled()) return absl::CancelledError("the caller went away");
    if (memory_.Resize(flow_->memory_bytes())) return absl::OkStatus();
    return absl::ResourceExhaustedError(
        "all pipelines and sorts of this proxy together need more memory than max-pipeline-bytes allows; "
        "try again later, set a limit, or create an index for the sort order");
  }

  // Mostly leaves the buffer for the next result.
  absl::Status Add(std::string& result) {
    if (writer_ == nullptr && !projection_.keeps_everything()) {
      absl::StatusOr<std::string> projected = projection_.Apply(result, matched_, &*evaluation_);
      if (!projected.ok()) return rpc::WithReason(projected.status(), v1::ErrorDetail::BAD_FILTER);
      result = *std::move(projected);
    }
    document::DropMeta(&result);
    bytes_ += static_cast<int64_t>(result.size());
    if (writer_ != nullptr) {
      unwritten_.push_back(std::exchange(result, ""));
    } else {
      result = InFormat(format_, std::move(result));
      answer_.documents.Add(result);
      reads_->NoteResult(result.size());
    }
    return absl::OkStatus();
  }

  // An answer without documents shows that the pipeline is still running.
  Task<> Answer() {
    if (writer_ == nullptr) bytes_ = 0;
    has_given_results_ = has_given_results_ || !answer_.documents.empty();
    if (has_given_results_) reads_->KeepResults();
    WriteAnswer();
    if (!reads_->IsBatchFull()) co_return co_await stream_->AwaitRoom();
    TERRANE_CO_ASSIGN_OR_RETURN(const Demand demand, co_await stream_->NextDemand());
    reads_->BeginBatch(demand.room);
    co_return absl::OkStatus();
  }
  void WriteAnswer() {
    if (context_.moment != nullptr && !answer_.documents.empty()) {
      const uint64_t changes = context_.moment->state().changes;
      answer_.begins_moment = std::exchange(moment_of_answer_, changes) != changes;
    }
    last_answer_ = Now();
    stream_->Write(std::exchange(answer_, FoundPage()));
  }
  bool IsSilent() const { return Now() - last_answer_ > kSignOfLife; }
  Task<> ShowLife() {
    if (!IsSilent()) co_return absl::OkStatus();
    co_return co_await Answer();
  }

  PipelineContext context_;
  const v1::DocumentFormat format_;
  const bool is_find_;
  FindStream* const stream_;
  query::Pipeline pipeline_;
  document::Projection projection_;
  document::Filter matched_;                        // chooses the element for a path of the projection that ends with $
  std::optional<document::Evaluation> evaluation_;  // for the projection
  std::optional<PipelineReads> reads_;
  std::optional<query::Flow> flow_;                      // nullopt: it has ended
  Budget::Share memory_{environment().pipeline_memory};  // of flow_
  std::unique_ptr<PipelineWriter> writer_;               // null: the results go to the client
  std::string_view stage_;                               // of the writer
  // The results that are not handed over yet.
  FoundPage answer_;
  std::vector<std::string> unwritten_;
  int64_t bytes_ = 0;
  int64_t first_batch_ = INT64_MAX;
  uint64_t moment_of_answer_ = 0;
  int confirmations_left_ = 3;
  bool may_spill_ = false;
  bool has_given_results_ = false;
  bool has_merged_ = false;
  MonotonicTime last_answer_ = Now();
};

}  // namespace

Task<> RunAggregate(StatementContext context, const v1::AggregateRequest& request, FindStream* stream,
                    std::optional<v1::DocumentFormat> of_find) {
  AggregateStatement statement(context, request, of_find, stream);
  co_return co_await statement.Run(request);
}

}  // namespace terrane::proxy
