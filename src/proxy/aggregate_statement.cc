#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/status.h"
#include "document/expression.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/projection.h"
#include "proxy/find_plan.h"
#include "proxy/page_deadline.h"
#include "proxy/page_walk.h"
#include "proxy/page_window.h"
#include "proxy/read_statements.h"
#include "query/pipeline.h"
#include "query/run.h"
#include "rpc/status.h"

namespace terrane::proxy {
namespace {

using AggregateWalk = PageWalk<v1::ShardAggregateRequest, v1::ShardAggregateResponse>;

constexpr int kAnswersInFlight = 2;
constexpr int64_t kAnswerBytes = 1 << 20;

// The shards run the first part of the pipeline over one page after the other, and this object takes their results.
class AggregateStatement : public std::enable_shared_from_this<AggregateStatement> {
 public:
  AggregateStatement(StatementContext context, const v1::AggregateRequest& request, std::shared_ptr<FindStream> stream)
      : context_(std::move(context)), format_(request.format()), read_(request.read()), stream_(std::move(stream)) {}

  void Run(const v1::AggregateRequest& request) {
    if (absl::Status bad = Plan(request); !bad.ok()) return stream_->Finish(bad);
    walk_->Start();
  }

 private:
  absl::Status Plan(const v1::AggregateRequest& request) {
    TERRANE_RETURN_IF_ERROR(CheckRead(read_));
    TERRANE_ASSIGN_OR_RETURN(const std::string stages, Stages(request));
    const int64_t now_ms = context_.NowMs();
    auto pipeline = query::Pipeline::Parse(stages, now_ms);
    if (!pipeline.ok()) return rpc::WithReason(pipeline.status(), v1::ErrorDetail::BAD_FILTER);
    // The results are complete only here, so the projection is applied here. If they are stored documents, they match
    // the filter.
    const std::string filter = pipeline->keeps_documents() ? pipeline->filter() : std::string();
    TERRANE_ASSIGN_OR_RETURN(PlannedProjection projection,
                             PlanProjection(request.format(), request.projection(), filter, now_ms));
    projection_ = std::move(projection.parsed);
    if (projection_.uses_match()) {
      TERRANE_ASSIGN_OR_RETURN(matched_, document::Filter::Parse(filter));
    }
    evaluation_.emplace(now_ms, static_cast<uint64_t>(now_ms));
    TERRANE_ASSIGN_OR_RETURN(const FilterPlan keys, PlanFilter(context_.collection->pattern, pipeline->filter()));
    const query::Pipeline::Split split = pipeline->SplitForShards();
    const auto seed = static_cast<uint64_t>(context_.clock().Now().count());
    run_ = std::make_unique<query::Run>(split.merge,
                                        query::RunSettings{.seed = seed, .check = [this] { return StillWanted(); }},
                                        [this](std::string_view document) { Add(document); });
    MakeWalk(keys, split.shard.ToBson());
    return absl::OkStatus();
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

  void MakeWalk(const FilterPlan& keys, std::string pipeline) {
    walk_ = std::make_shared<AggregateWalk>(context_.environment->calls, context_.collection->id,
                                            PageDeadline(context_, stream_->call()), context_.caller, /*write=*/false,
                                            kAggregate);
    // The pipeline has its own filter, so ranges need none.
    for (const KeyRange& range : keys.ranges) walk_->pieces.push_back({range, "", nullptr});
    walk_->prepare = [pipeline = std::move(pipeline), read = read_](v1::ShardAggregateRequest& page) {
      page.set_pipeline(pipeline);
      *page.mutable_read() = read;
    };
    walk_->page = [self = shared_from_this()](v1::ShardAggregateResponse& page, AggregateWalk::GoOn go_on) {
      auto documents = std::make_shared<v1::ShardAggregateResponse>(std::move(page));
      self->Work([self, documents, go_on = std::move(go_on)] { self->Page(*documents, go_on); });
    };
    walk_->end = [self = shared_from_this()](absl::Status status) {
      self->walk_.reset();
      if (!status.ok() || !self->error_.ok()) return self->stream_->Finish(status.ok() ? self->error_ : status);
      self->Work([self] { self->Finish(); });
    };
  }

  // Merging takes long, so it does not run on the thread that reads answers.
  void Work(std::function<void()> task) {
    if (context_.environment->executor->Post(std::move(task))) return;
    // Nothing can continue this statement. The task was destroyed, and with it the walk.
    stream_->Finish(Unavailable("too many requests are waiting here; try again"));
  }

  absl::Status StillWanted() const {
    if (context_.caller != nullptr && context_.caller->cancelled()) return absl::CancelledError("the caller went away");
    return not_added_;
  }

  void Add(std::string_view document) {
    if (bytes_ > query::kMostResultsAtOnce) return not_added_.Update(query::TooManyResults());
    std::string result;
    if (projection_.keeps_everything()) {
      result = std::string(document);
    } else if (auto projected = projection_.Apply(document, matched_, &*evaluation_); projected.ok()) {
      result = *std::move(projected);
    } else {
      if (not_added_.ok()) not_added_ = rpc::WithReason(projected.status(), v1::ErrorDetail::BAD_FILTER);
      return;
    }
    bytes_ += static_cast<int64_t>(result.size());
    *answer_.add_documents() = InFormat(format_, std::move(result));
  }

  void Page(const v1::ShardAggregateResponse& page, const AggregateWalk::GoOn& go_on) {
    for (const std::string& document : page.documents()) {
      if (!run_->wants_more()) break;
      error_ = run_->Add(document);
      if (error_.ok()) error_ = not_added_;
      if (!error_.ok()) return go_on(false);
    }
    if (!memory_.Resize(run_->memory_bytes())) {
      error_ = absl::ResourceExhaustedError(
          "all pipelines and sorts of this proxy together need more memory than max-pipeline-bytes allows; "
          "try again later, set a limit, or create an index for the sort order");
      return go_on(false);
    }
    const bool more = run_->wants_more();
    const MonotonicTime now = context_.clock().Now();
    const bool silent = now - last_written_ > kSignOfLife;
    if (!more || (answer_.documents().empty() && !silent)) return go_on(more);
    last_written_ = now;
    Write(go_on);
  }

  void Write(AggregateWalk::GoOn go_on) {
    bytes_ = 0;
    window_->Write(
        [&](std::function<void(bool)> written) {
          stream_->WriteThen(std::exchange(answer_, v1::FindResponse()), std::move(written));
        },
        std::move(go_on));
  }

  // The shards have given everything.
  void Finish() {
    while (bytes_ < kAnswerBytes) {
      const absl::StatusOr<bool> more = run_->Next();
      if (!more.ok()) return stream_->Finish(more.status());
      if (!not_added_.ok()) return stream_->Finish(not_added_);
      if (!*more) return stream_->WriteAndFinish(std::move(answer_), absl::OkStatus());
    }
    Write([self = shared_from_this()](bool ok) {
      if (!ok) return self->stream_->Finish(absl::CancelledError("the client has gone"));
      self->Work([self] { self->Finish(); });
    });
  }

  const StatementContext context_;
  const v1::DocumentFormat format_;
  const v1::ReadOptions read_;
  const std::shared_ptr<FindStream> stream_;
  document::Projection projection_;
  document::Filter matched_;  // chooses the element for a path of the projection that ends with $
  std::shared_ptr<AggregateWalk> walk_;
  const std::shared_ptr<PageWindow> window_ = std::make_shared<PageWindow>(kAnswersInFlight);
  // One task at a time uses what follows.
  Budget::Share memory_{context_.environment->pipeline_memory};  // of run_
  std::unique_ptr<query::Run> run_;
  v1::FindResponse answer_;                         // the results that are not sent yet
  int64_t bytes_ = 0;                               // of answer_
  absl::Status error_;                              // of the part that runs here
  std::optional<document::Evaluation> evaluation_;  // for the projection
  absl::Status not_added_;                          // why the first result is missing in answer_
  MonotonicTime last_written_ = context_.clock().Now();
};

}  // namespace

void RunAggregate(StatementContext context, const v1::AggregateRequest& request, std::shared_ptr<FindStream> stream) {
  std::make_shared<AggregateStatement>(std::move(context), request, std::move(stream))->Run(request);
}

}  // namespace terrane::proxy
