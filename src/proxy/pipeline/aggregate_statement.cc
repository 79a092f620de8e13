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
#include "proxy/read/page_window.h"
#include "proxy/read/query_plan.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/replaced.h"

namespace terrane::proxy {
namespace {

constexpr int kAnswersInFlight = 2;
constexpr int64_t kAnswerBytes = 1 << 20;

// Pulls the results from the pipeline's flow, and hands them to the client or to the writer of $out or $merge. Computing
// them can take long, so only small, light ones run on the threads that read answers.
class AggregateStatement : public std::enable_shared_from_this<AggregateStatement> {
 public:
  AggregateStatement(const StatementContext& context, const v1::AggregateRequest& request,
                     std::optional<v1::DocumentFormat> of_find, std::shared_ptr<FindStream> stream)
      : context_{.statement = context,
                 .collection = request.collection(),
                 .read = request.read(),
                 .deadline = PageDeadline(context, stream->call()),
                 .strand = std::make_shared<Strand>(context.environment->executor),
                 .search = request.search(),
                 .moment = MomentFor(context, request.read()),
                 .has_no_order = of_find && !context.collection->is_view()},
        format_(of_find.value_or(request.format())),
        is_find_(of_find.has_value()),
        stream_(std::move(stream)) {}

  void Run(const v1::AggregateRequest& request) {
    if (absl::Status bad = Plan(request); !bad.ok()) return stream_->Finish(bad);
    context_.strand->Start([this] { Begin(); }, [self = shared_from_this()] { self->Step(); });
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
    BeginFlow();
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
    if (stream_->call().attachment() != nullptr) {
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

  const StatementEnvironment& environment() const { return *context_.statement.environment; }
  uint32_t Icu() const {
    const OpenCollection* const own = context_.statement.collection.get();
    return own != nullptr ? own->icu : environment().calls->table->Get()->request_settings().icu();
  }
  bool reads_view() const {
    return context_.statement.collection != nullptr && context_.statement.collection->is_view();
  }
  MonotonicTime Now() const { return context_.statement.clock().Now(); }

  // Runs on the thread of the request, so it only asks for the first page.
  void Begin() {
    if (writer_ != nullptr) writer_->Open(UntilWritten());
    if (std::vector<NamedView> views = reads_->ViewsReadBy(pipeline_); !views.empty())
      return AwaitViews(std::move(views));
    if (writer_ != nullptr || pipeline_.makes_documents() || reads_view()) return context_.strand->StepAgain();
    Step();
  }

  void AwaitViews(std::vector<NamedView> views) {
    waits_for_views_ = true;
    const v1::ReadOptions read = writer_ != nullptr ? v1::ReadOptions() : context_.read;
    WhenEnded(ConfirmViews(environment().calls, std::move(views), read, context_.deadline()),
              context_.strand->Await([this](const absl::Status& status) {
                waits_for_views_ = false;
                error_.Update(status);
              }));
  }

  void Step() {
    if (context_.strand->is_overloaded() && flow_)
      error_.Update(Unavailable("too many requests are waiting here; try again"));
    if (flow_ && reads_->must_begin_again() && error_.ok()) {
      if (context_.strand->is_waiting()) return;
      if (context_.statement.caller != nullptr) context_.statement.caller->NoteResent();
      BeginFlow();
    }
    if (error_.ok() && flow_ && !waits_for_client_ && !waits_for_writer_ && !waits_for_views_ && !waits_for_demand_)
      error_.Update(Produce());
    if (!error_.ok()) flow_.reset();
    if (!flow_) memory_.Force(0);
    if (!waits_for_client_ && (flow_ || waits_for_writer_) && Now() - last_answer_ > kSignOfLife) Answer();
    if (flow_ || context_.strand->is_waiting()) return;
    if (writer_ != nullptr && !std::exchange(is_closing_, true)) writer_->Close(error_, UntilWritten());
    if (context_.strand->is_waiting()) return;
    context_.strand->Stop();
    // The error loses its reason. Clients send a request again if that says that it was not begun.
    if (has_merged_ && (absl::IsUnavailable(error_) || absl::IsDeadlineExceeded(error_)))
      error_ = MakeStatus(error_.code(), "a part of the results may be written: ", MessageOf(error_));
    // With this reason, the proxy would begin again.
    if (has_given_results_ && IsCollectionReplaced(error_)) error_ = Unavailable(MessageOf(error_));
    error_.ok() ? stream_->WriteAndFinish(std::move(answer_), error_) : stream_->Finish(error_);
  }

  absl::Status Produce() {
    reads_->BeginTurn();
    query::Pulled pulled = query::Pulled::kDocument;
    std::string result;
    while (pulled == query::Pulled::kDocument && bytes_ < kAnswerBytes && !reads_->IsBatchFull()) {
      TERRANE_ASSIGN_OR_RETURN(pulled, flow_->Pull(&result));
      if (pulled == query::Pulled::kDocument) TERRANE_RETURN_IF_ERROR(Add(result));
    }
    TERRANE_RETURN_IF_ERROR(MayContinue());
    if (pulled == query::Pulled::kEnd) flow_.reset();
    if (!unwritten_.empty() && pulled != query::Pulled::kWaiting) {
      bytes_ = 0;
      reads_->KeepResults();
      has_merged_ = !pipeline_.output()->replaces_collection;
      writer_->Write(std::exchange(unwritten_, {}), UntilWritten());
      if (!waits_for_writer_) context_.strand->StepAgain();
    } else if (flow_ && reads_->IsBatchFull()) {
      EndBatch();
    } else if (flow_ && !answer_.documents.empty() && !HoldsResults()) {
      Answer();
    } else if (flow_) {
      reads_->Continue();
    }
    return absl::OkStatus();
  }

  // While the first batch is incomplete, the pipeline can begin again at a later moment.
  bool HoldsResults() const {
    return !has_given_results_ && context_.moment != nullptr && bytes_ < kAnswerBytes &&
           std::ssize(answer_.documents) <= first_batch_;
  }

  void EndBatch() {
    Answer();
    waits_for_demand_ = true;
    stream_->EndBatch();
    stream_->WhenWanted(context_.strand->Await([this](const std::optional<Demand>& demand) {
      waits_for_demand_ = false;
      demand ? reads_->BeginBatch(demand->room) : error_.Update(absl::CancelledError("the client has gone"));
    }));
  }

  absl::Status MayContinue() {
    const frames::Call* const caller = context_.statement.caller;
    if (caller != nullptr) {
      Scheduler::TakeTurn(caller->user(), caller->deadline(), [caller] { return caller->cancelled(); });
      if (caller->cancelled()) return absl::CancelledError("the caller went away");
    }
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
  void Answer() {
    if (writer_ == nullptr) bytes_ = 0;
    has_given_results_ = has_given_results_ || !answer_.documents.empty();
    if (has_given_results_) reads_->KeepResults();
    if (context_.moment != nullptr && !answer_.documents.empty()) {
      const uint64_t changes = context_.moment->state().changes;
      answer_.begins_moment = std::exchange(moment_of_answer_, changes) != changes;
    }
    last_answer_ = Now();
    waits_for_client_ = true;
    const auto write = [this](std::function<void(bool)> written) {
      stream_->WriteThen(std::exchange(answer_, FoundPage()), std::move(written));
    };
    window_->Write(write, context_.strand->Await([this](bool ok) {
      waits_for_client_ = false;
      if (!ok) error_.Update(absl::CancelledError("the client has gone"));
    }));
  }

  // The callback for a function of the writer.
  frames::Done UntilWritten() {
    waits_for_writer_ = true;
    return [this, had_failed = !error_.ok()](const absl::Status& status) {
      waits_for_writer_ = false;
      if (status.ok()) return;
      error_ = had_failed ? status : Annotate(UnlessGone(status, writer_->target()), stage_);
    };
  }

  PipelineContext context_;
  const v1::DocumentFormat format_;
  const bool is_find_;
  const std::shared_ptr<FindStream> stream_;
  const std::shared_ptr<PageWindow> window_ = std::make_shared<PageWindow>(kAnswersInFlight);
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
  bool may_spill_ = false;
  bool waits_for_client_ = false;
  bool waits_for_writer_ = false;
  bool waits_for_views_ = false;
  bool waits_for_demand_ = false;
  bool has_given_results_ = false;
  bool has_merged_ = false;
  bool is_closing_ = false;
  absl::Status error_;
  MonotonicTime last_answer_ = Now();
};

}  // namespace

void RunAggregate(const StatementContext& context, const v1::AggregateRequest& request,
                  std::shared_ptr<FindStream> stream) {
  std::make_shared<AggregateStatement>(context, request, std::nullopt, std::move(stream))->Run(request);
}

void RunSort(const StatementContext& context, const v1::AggregateRequest& request, v1::DocumentFormat format,
             std::shared_ptr<FindStream> stream) {
  std::make_shared<AggregateStatement>(context, request, format, std::move(stream))->Run(request);
}

}  // namespace terrane::proxy
