#include "proxy/changes/change_streams.h"

#include <algorithm>
#include <deque>
#include <future>

#include "cluster/access/operations.h"
#include "common/limits/feature_level.h"
#include "common/runtime/cluster_clock.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "net/rpc/leader_client.h"
#include "proxy/changes/change_merge.h"
#include "proxy/changes/event_fragments.h"
#include "proxy/document_handlers.h"
#include "proxy/read/query_plan.h"
#include "proxy/route/shard_links.h"
#include "terrane/v1/changes.stubs.h"

namespace terrane::proxy {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLongestWaitForEvents(60'000);
constexpr milliseconds kFirstPauseOfStream(5);
constexpr milliseconds kLongestPauseOfStream(100);
// A stream moves on at least so often, because shards trim their oplogs and may be removed.
constexpr milliseconds kLongestStandstill(1000);
constexpr milliseconds kTimeForChangePage(3000);
constexpr milliseconds kBetweenLooksAtLeader(100);
// A new leader's clock may be ahead by the time that the old one has reserved.
constexpr milliseconds kPatienceWithClocks(1000);
constexpr size_t kLongestScope = 255;

absl::StatusOr<std::string> StagesOfStream(const v1::ReadChangesRequest& request) {
  if (request.format() != v1::EXTENDED_JSON || request.pipeline().empty()) return request.pipeline();
  TERRANE_ASSIGN_OR_RETURN(const auto value, document::ValueFromJson(request.pipeline(), document::JsonMode::kQuery));
  if (value.type() != document::Type::kArray) return InvalidArgument("expected an array of stages");
  return std::string(value.view().AsDocument());
}

// `from.time` is 0 if the stream begins now.
absl::StatusOr<ChangeRound> RoundOf(const v1::ReadChangesRequest& request) {
  const std::string& scope = request.scope();
  if (scope.starts_with('.') || scope.ends_with('.') || scope.size() > kLongestScope || !document::IsUtf8(scope))
    return InvalidArgument("scope: expected database.collection, a database, or nothing");
  if (request.max_wait_ms() < 0 || request.max_wait_ms() > kLongestWaitForEvents.count())
    return InvalidArgument("max_wait_ms: expected 0 to ", kLongestWaitForEvents.count());
  if (request.limit() < 0) return InvalidArgument("limit: expected 0 or more");
  if (request.start_time() >= INT64_MAX) return InvalidArgument("start_time: expected a hybrid time");
  if (request.start_time() != 0 && !request.resume_token().empty())
    return InvalidArgument("give either resume_token or start_time, not both");
  if (request.look_up() && request.full_document())
    return InvalidArgument("give either look_up or full_document, not both");
  ChangeRound round;
  round.scope = scope;
  round.full_document = request.full_document();
  round.only_with_images = request.full_document() && request.only_with_images();
  round.pre_images = request.pre_images();
  round.expanded = request.expanded();
  round.joins_key_changes = request.joins_key_changes();
  round.without_internal = request.without_internal();
  round.limit = request.limit();
  round.from.time = request.start_time();
  if (!request.resume_token().empty()) {
    TERRANE_ASSIGN_OR_RETURN(round.from, ParseChangeToken(request.resume_token()));
  }
  absl::StatusOr<std::string> stages = StagesOfStream(request);
  if (!stages.ok()) return Annotate(stages.status(), "pipeline");
  TERRANE_ASSIGN_OR_RETURN(round.splits_events, TakeSplitStage(&*stages));
  TERRANE_ASSIGN_OR_RETURN(round.pipeline, ParseChangePipeline(*stages, Clock::System()->Wall().count()));
  return round;
}

class ChangeService final : public v1::Changes::CallbackService {
 public:
  explicit ChangeService(ChangeStreams* streams) : streams_(*streams) {}

  grpc::ServerUnaryReactor* Read(grpc::CallbackServerContext* context, const v1::ReadChangesRequest* request,
                                 v1::ReadChangesResponse* response) override {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call& call, rpc::Done done) {
      streams_.Read(call, request, response, std::move(done));
    });
  }

 private:
  ChangeStreams& streams_;
};

}  // namespace

// One call. Its steps run one after another on the workers, and its callbacks keep it alive.
class ChangeStreams::Reading : public std::enable_shared_from_this<Reading> {
 public:
  Reading(ChangeStreams* streams, const frames::Call* call, const v1::ReadChangesRequest* request,
          v1::ReadChangesResponse* response, frames::Done done)
      : streams_(*streams),
        parts_(streams->parts_),
        call_(*call),
        request_(*request),
        response_(*response),
        done_(std::move(done)) {}

  void Post() {
    if (streams_.workers_.Post([self = shared_from_this()] { self->Step(); })) return;
    done_(Unavailable("this proxy is overloaded or stopping"));
  }

 private:
  static MonotonicTime Now() { return Clock::System()->Now(); }

  void Step() {
    if (call_.cancelled()) return done_(absl::CancelledError("the call was cancelled"));
    if (!round_) {
      absl::StatusOr<ChangeRound> parsed = RoundOf(request_);
      if (!parsed.ok()) return done_(parsed.status());
      round_ = *std::move(parsed);
      round_->check = [this] { return StillWanted(); };
      if (request_.look_up()) round_->look_up = std::bind_front(&Reading::LookUp, this);
      // Most events do not tell the scope of their position.
      const access::UserRights* const rights = access::UserRights::Of(&call_);
      round_->without_positions = rights != nullptr && !rights->visible_positions().empty();
      opens_ = round_->from.time == 0;
      wait_until_ = began_ + milliseconds(request_.max_wait_ms());
      deadline_ = call_.DeadlineOr(milliseconds(request_.max_wait_ms()) + parts_.default_deadline);
      wait_until_ = std::min<MonotonicTime>(wait_until_, deadline_ - (deadline_ - began_) / 4);
    }
    // Hybrid time would keep what a wrong clock says.
    if (!ClusterClock::OfProcess().Look().HasAnswer())
      return Failed(Unavailable("the metadata service has not answered this proxy yet"));
    if (absl::Status known = CheckLevel(); !known.ok()) return Failed(std::move(known));
    const std::optional<ChangeWatch::News> news = std::exchange(news_, std::nullopt);
    if (!news && !opens_ && !first_failure_ && AwaitNews()) return;
    has_read_changes_ = false;
    const absl::Status status = opens_ ? Open() : Follow(news.value_or(ChangeWatch::News()));
    if (!status.ok()) return Failed(status);
    first_failure_.reset();
    const bool has_news = !response_.events().empty() || response_.ended() || response_.resharded_time() != 0;
    if (opens_ || has_news || Now() >= wait_until_ || streams_.interrupted_ || UserNow() != user_)
      return done_(absl::OkStatus());
    if (response_.more()) return Post();
    // The pipeline has dropped them. The pause keeps such a stream from reading each write by itself.
    if (has_read_changes_) pause_ = kFirstPauseOfStream;
    if (has_read_changes_ || !AwaitNews()) PauseUntil(wait_until_);
  }

  absl::Status CheckLevel() const {
    if (!request_.each_write() && !request_.look_up()) return absl::OkStatus();
    const auto routes = parts_.routes->Get();
    if (routes->revision() == Revision(0)) return Unavailable("the metadata service has not answered this proxy yet");
    if (routes->feature_level() >= kVersion02Level) return absl::OkStatus();
    return FailedPrecondition("each_write and look_up need feature level ", kVersion02Level,
                              ": run `terrane upgrade finish` when all processes have the new version");
  }

  // As ChangeRound::look_up. Blocks.
  absl::StatusOr<std::string> LookUp(const std::string& collection, std::string_view key) const {
    document::Builder filter;
    for (const document::Field& field : document::Fields(key))
      filter.Append(field.name, document::Builder().Append("$eq", field.value));
    v1::FindOneRequest request;
    v1::FindOneResponse response;
    request.set_collection(collection);
    request.set_filter(filter.Finish());
    const frames::Call call(std::min<MonotonicTime>(deadline_, Now() + kTimeForChangePage), std::nullopt,
                            Clock::System());
    const auto answered = std::make_shared<std::promise<absl::Status>>();
    std::future<absl::Status> answer = answered->get_future();
    parts_.documents->FindOne(call, &request, &response,
                              [answered](const absl::Status& status) { answered->set_value(status); });
    if (absl::Status status = answer.get(); !status.ok() && !absl::IsNotFound(status)) return status;
    return std::move(*response.mutable_document());
  }

  // False: the stream must read to find out.
  bool AwaitNews() {
    const std::chrono::nanoseconds left = std::min<std::chrono::nanoseconds>(wait_until_ - Now(), kLongestStandstill);
    const auto then = [self = shared_from_this()](ChangeWatch::News news) {
      self->news_ = news;
      news.kind == ChangeWatch::News::Kind::kUnknown ? self->PauseUntil(self->wait_until_) : self->Post();
    };
    return left.count() > 0 && streams_.watch_.Await(round_->scope, round_->from.time, left, then);
  }

  absl::Status Follow(const ChangeWatch::News& news) {
    if (news.kind == ChangeWatch::News::Kind::kQuiet) {
      round_->from = {news.time + 1, "", 0};
      return Stay();
    }
    // A shard need not log anything to close the time of its own change.
    const bool is_told = news.time >= round_->from.time && parts_.hybrid->ObserveForeign(news.time);
    parts_.hybrid->ObserveClient(round_->from.time);
    if (round_->from.time > parts_.hybrid->Latest() + 1) return Stay();  // the stream begins in the future
    round_->until = is_told ? news.time : parts_.hybrid->Next();
    return ReadPage();
  }

  absl::Status StillWanted() const {
    if (call_.cancelled()) return absl::CancelledError("the call was cancelled");
    if (streams_.interrupted_) return Unavailable("this proxy is stopping");
    return Now() < deadline_ ? absl::OkStatus() : absl::DeadlineExceededError("the pipeline takes too long");
  }

  // Changes when the caller's password or roles change, or when the cluster gets its first user.
  std::string UserNow() const {
    const access::Account* const entered = access::AccountOf(call_);
    const access::SharedAccount now = entered == nullptr ? nullptr : parts_.users->Find(entered->user.name());
    if (now == nullptr) return parts_.users->HasUsers() ? "+" : "-";
    const access::Need scope =
        access::Need::On(request_.scope(), access::action::kFind | access::action::kChangeStream);
    return StrCat(now->grants.Allow(scope) ? "+" : "-", now->user.SerializeAsString());
  }

  // An answer without events, after which the stream stands where it stood.
  absl::Status Stay() {
    response_.Clear();
    response_.set_resume_token(TokenOf(round_->from));
    response_.set_complete_time(round_->from.time - 1);
    return absl::OkStatus();
  }

  void Failed(absl::Status status) {
    // In a round that the deadline cuts short, a healthy shard is late too. The round before names the cause.
    const bool is_late = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
    if (is_late && first_failure_ && Now() + kLongestPauseOfStream >= deadline_) status = last_failure_;
    last_failure_ = status;
    if (!first_failure_) first_failure_ = Now();
    const bool passes = is_late || (rpc::ReasonOf(status) == v1::ErrorDetail::CLOCK_AHEAD &&
                                    Now() < *first_failure_ + kPatienceWithClocks);
    if (passes && !streams_.interrupted_ && Now() + kLongestPauseOfStream < deadline_) return PauseUntil(deadline_);
    if (absl::IsOutOfRange(status)) {
      return done_(Annotate(status, "the change stream cannot resume, because its history is lost"));
    }
    // The client must not take NOT_LEADER for a statement about this proxy.
    done_(absl::IsUnavailable(status) ? Unavailable(MessageOf(status)) : status);
  }

  void PauseUntil(MonotonicTime latest) {
    const std::chrono::nanoseconds pause = std::min<std::chrono::nanoseconds>(pause_, latest - Now());
    pause_ = std::min(2 * pause_, kLongestPauseOfStream);
    parts_.timer->After(pause, [self = shared_from_this()] { self->Post(); });
  }

  // The first round learns the latest time of any shard. The second one moves all clocks to it. So the stream has exactly
  // the writes that begin after this call.
  absl::Status Open() {
    for (int round = 0; round < 2; ++round) {
      round_->until = parts_.hybrid->Next();
      TERRANE_RETURN_IF_ERROR(AskSources());
      TERRANE_RETURN_IF_ERROR(AskShards().status());
    }
    response_.set_resume_token(TokenOf({round_->until + 1, "", 0}));
    response_.set_complete_time(round_->until);
    return absl::OkStatus();
  }

  absl::Status ReadPage() {
    const bool is_cut = ChooseOrder(request_.each_write(), &*round_);
    TERRANE_RETURN_IF_ERROR(AskSources());
    TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::ShardChangesResponse> pages, AskShards());
    if (UserNow() != user_) return Stay();  // the guard decides again at the next call
    TERRANE_ASSIGN_OR_RETURN(response_, MergeChanges(*round_, pages));
    if (is_cut && !response_.ended()) response_.set_more(true);
    has_read_changes_ = std::ranges::any_of(pages, [](const auto& page) { return !page.changes().empty(); });
    if (const std::optional<uint64_t> since = QuietSince(*round_, pages); since && request_.max_wait_ms() > 0)
      streams_.watch_.NoteQuiet(round_->scope, round_->sources, *since, round_->until);
    TERRANE_ASSIGN_OR_RETURN(round_->from, ParseChangeToken(response_.resume_token()));
    for (const v1::ChangeSourcesResponse::Name& name : round_->sources.names()) {
      if (!name.resharded() || response_.resharded_time() != 0) continue;
      response_.set_resharded(name.name());
      response_.set_resharded_time(name.until());
    }
    for (v1::ChangeEvent& event : *response_.mutable_events())
      event.set_document(InFormat(request_.format(), std::move(*event.mutable_document())));
    return absl::OkStatus();
  }

  absl::Status AskSources() {
    v1::ChangeSourcesRequest request;
    request.set_scope(round_->scope);
    request.set_with_schemas(round_->expanded);
    request.set_from(round_->from.time);
    request.set_until(round_->until);
    const absl::Status status =
        parts_.metadata->Call(std::min<MonotonicTime>(deadline_, Now() + kTimeForChangePage),
                              [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
                                return v1::ChangeSources::NewStub(channel)->Get(context, request, &round_->sources);
                              });
    if (absl::IsUnimplemented(status))
      return FailedPrecondition("change streams need a newer version of the metadata service");
    return status.ok() ? TakeTime(round_->sources.now(), "the metadata service") : status;
  }

  absl::StatusOr<std::vector<v1::ShardChangesResponse>> AskShards() {
    struct Question {
      std::string endpoint;
      v1::ShardChangesRequest request;
      grpc::ClientContext context;
      std::unique_ptr<v1::ShardChanges::Stub> stub;
      std::shared_ptr<std::promise<absl::Status>> answered = std::make_shared<std::promise<absl::Status>>();
      std::future<absl::Status> answer = answered->get_future();
    };
    const auto& shards = round_->sources.shards();
    std::vector<v1::ShardChangesResponse> pages(static_cast<size_t>(shards.size()));
    std::deque<Question> questions;
    for (const std::string& shard : shards) {
      v1::ShardChangesResponse* const page = &pages[questions.size()];
      Question& question = questions.emplace_back();
      question.endpoint = parts_.links->For(shard)->Leader();
      if (question.endpoint.empty()) {
        question.answered->set_value(Unavailable("this proxy does not know its address yet"));
        continue;
      }
      question.request = RequestForShard(*round_, shard);
      question.context.set_deadline(
          rpc::SystemDeadline(std::min<MonotonicTime>(deadline_, Now() + kTimeForChangePage)));
      question.stub = v1::ShardChanges::NewStub(parts_.metadata->pool()->Get(question.endpoint, shard));
      question.stub->async()->Read(
          &question.context, &question.request, page,
          [answered = question.answered](const grpc::Status& status) { answered->set_value(rpc::FromGrpc(status)); });
    }
    absl::Status first;
    for (size_t i = 0; i < questions.size(); ++i) {
      const std::string& shard = shards[static_cast<int>(i)];
      ShardLink& link = *parts_.links->For(shard);
      // A frozen leader does not answer, but the routes soon name its successor.
      bool replaced = false;
      while (!replaced && questions[i].answer.wait_for(kBetweenLooksAtLeader) != std::future_status::ready)
        replaced = link.Leader() != questions[i].endpoint;
      if (replaced) questions[i].context.TryCancel();
      absl::Status status = questions[i].answer.get();
      if (replaced && absl::IsCancelled(status)) status = Unavailable("no answer in time");
      if (status.ok()) {
        link.Answered(questions[i].endpoint);
        first.Update(TakeTime(pages[i].now(), "shard " + shard));
      } else {
        link.Failed(questions[i].endpoint, status);
        first.Update(
            Annotate(absl::IsDeadlineExceeded(status) ? Unavailable("no answer in time") : status, "shard " + shard));
      }
    }
    if (!first.ok()) return first;
    return pages;
  }

  absl::Status TakeTime(uint64_t time, std::string_view source) const {
    if (parts_.hybrid->ObserveForeign(time)) return absl::OkStatus();
    return rpc::WithReason(FailedPrecondition("the clock of ", source, " is ", parts_.hybrid->Ahead(time).count(),
                                              " ms ahead of this proxy's; the limit is ",
                                              HybridClock::kMaxAhead.count(), " ms: set the clocks of the machines"),
                           v1::ErrorDetail::CLOCK_AHEAD);
  }

  ChangeStreams& streams_;
  const Parts& parts_;
  const frames::Call& call_;
  const v1::ReadChangesRequest& request_;
  v1::ReadChangesResponse& response_;
  const frames::Done done_;
  const MonotonicTime began_ = Now();
  const std::string user_ = UserNow();
  std::optional<ChangeRound> round_;  // set by the first step, like the next three
  bool opens_ = false;
  MonotonicTime wait_until_;
  MonotonicTime deadline_;
  std::optional<MonotonicTime> first_failure_;  // of the rounds that have failed in a row
  absl::Status last_failure_;
  milliseconds pause_ = kFirstPauseOfStream;
  std::optional<ChangeWatch::News> news_;  // for the next step
  bool has_read_changes_ = false;          // in this step
};

void ChangeStreams::Read(const frames::Call& call, const v1::ReadChangesRequest* request,
                         v1::ReadChangesResponse* response, frames::Done done) {
  std::make_shared<Reading>(this, &call, request, response, std::move(done))->Post();
}

std::unique_ptr<grpc::Service> ChangeStreams::MakeService() {
  return std::make_unique<ChangeService>(this);
}

}  // namespace terrane::proxy
