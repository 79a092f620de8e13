// terrane stream run
#include "common/hybrid_clock.h"
#include "common/process.h"
#include "common/progress.h"
#include "common/random.h"
#include "common/time_text.h"
#include "document/utf8.h"
#include "streams/stream_file.h"
#include "streams/stream_kafka.h"
#include "streams/stream_records.h"
#include "tools/commands/cli_changes.h"
#include "tools/commands/cli_stream.h"
#include "tools/interrupt.h"
#include "tools/json.h"

namespace terrane::tools {
namespace {

// After a kill, Kafka gets the events of this time again.
constexpr std::chrono::milliseconds kBetweenPositionsWithEvents(250);
// The position must advance without events too, or the cluster would forget it.
constexpr std::chrono::seconds kBetweenPositionsWithoutEvents(5);
constexpr size_t kLongestStreamName = 255;

struct StreamOptions : ChangeOptions {
  std::string to, name, kafka_settings;
};

std::string ShapeOfEvents(const StreamOptions& options) {
  return StrCat(options.IsCanonical() ? "--canonical" : "--relaxed", options.full_document ? " --full-document" : "",
                options.pipeline.empty() ? "" : " --pipeline ", options.pipeline);
}

// Reads a page, delivers it, and only then stores the position after it.
class StreamRun {
 public:
  StreamRun(Cli* cli, client::Client* client, const StreamOptions* options, StreamAddress address,
            v1::ReadChangesRequest request)
      : cli_(*cli),
        client_(*client),
        options_(*options),
        address_(std::move(address)),
        request_(std::move(request)),
        records_(client, cli->Call()),
        progress_(cli->err, cli->err_is_terminal, !cli->json) {}

  absl::Status Run() {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t end, EndOfChanges(cli_, client_, options_));
    TERRANE_ASSIGN_OR_RETURN(target_, OpenTarget());
    TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesResponse page, Begin());
    absl::Status status = Follow(std::move(page), end);
    if (status.ok() || absl::IsCancelled(status)) {
      TERRANE_RETURN_IF_ERROR(records_.Store(record_));
      Report();
      return absl::OkStatus();
    }
    // This only saves repeated events, so the first error is the one to report.
    if (has_unstored_events_) records_.Store(record_).IgnoreError();
    return status;
  }

 private:
  static MonotonicTime Now() { return Clock::System()->Now(); }

  void Warn(const std::string& text) {
    progress_.Erase();
    cli_.err << (cli_.json ? JsonObject().Add("warning", text).Finish() : "warning: " + text) << std::endl;
  }

  absl::StatusOr<std::unique_ptr<StreamTarget>> OpenTarget() {
    if (!address_.IsKafka()) return OpenStreamFile(address_.file, options_.IsCanonical());
    absl::StatusOr<std::string> settings = "";
    if (!options_.kafka_settings.empty()) settings = ReadWholeFile(options_.kafka_settings);
    if (!settings.ok()) return Annotate(settings.status(), "--kafka-settings");
    return OpenStreamTopic(address_, {.settings = *std::move(settings),
                                      .canonical = options_.IsCanonical(),
                                      .patience = cli_.Deadline(),
                                      .is_endless = !options_.until_now && !cli_.deadline,
                                      .cancelled = [] { return Interrupted() != 0; },
                                      .warn = [this](const std::string& text) { Warn(text); }});
  }

  // Reads the first page before it claims the stream. So a command that the cluster refuses stores nothing.
  absl::StatusOr<v1::ReadChangesResponse> Begin() {
    record_.name = options_.name.empty() ? address_.DefaultName() : options_.name;
    record_.scope = options_.scope;
    record_.target = address_.Text();
    record_.options = ShapeOfEvents(options_);
    record_.run = NewUniqueId();
    TERRANE_ASSIGN_OR_RETURN(record_.cluster, records_.Cluster());
    TERRANE_ASSIGN_OR_RETURN(const std::optional<StreamRecord> stored, records_.Find(record_.name));
    TERRANE_ASSIGN_OR_RETURN(record_, ContinueStream(record_, !options_.name.empty(), stored, target_->LastToken()));
    continues_ = stored || !record_.token.empty();
    if (continues_) ContinueAt(record_, &request_);
    TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesResponse page, Read(/*is_endless=*/false));
    if (request_.start_time() != 0) {
      record_.time = request_.start_time() - 1;
    } else if (!continues_) {
      Advance(page);  // a stream that begins now has no events in its first page
    }
    TERRANE_ASSIGN_OR_RETURN(own_collection_, records_.Claim(record_));
    stored_at_ = Now();
    if (stored && stored->options != record_.options) Warn("the last run had other options: " + stored->options);
    if (!cli_.json) {
      progress_.Keep(StrCat("stream ", record_.name, continues_ ? " continues" : " begins", ": ",
                            ScopeText(record_.scope), " -> ", record_.target,
                            continues_ && !options_.since.empty() ? "; --since counts only for a new stream" : ""));
    }
    continues_ = true;
    return page;
  }

  absl::StatusOr<v1::ReadChangesResponse> Read(bool is_endless) {
    absl::StatusOr<v1::ReadChangesResponse> page = AwaitChanges(cli_, client_, request_, is_endless);
    if (!absl::IsOutOfRange(page.status()) || !continues_) return page;
    return MakeStatus(absl::StatusCode::kOutOfRange, MessageOf(page.status()),
                      ". The target has missed changes. To begin anew, run terrane stream forget ", record_.name,
                      address_.IsKafka() ? "" : " and move the file away");
  }

  // A page that has `ended` is no end here: the stream follows the next collection of that name.
  absl::Status Follow(v1::ReadChangesResponse page, uint64_t end) {
    while (true) {
      TERRANE_RETURN_IF_ERROR(Deliver(page));
      if (page.complete_time() >= end || Interrupted() != 0) return absl::OkStatus();
      TERRANE_RETURN_IF_ERROR(StoreIfDue());
      ContinueAt(record_, &request_);
      TERRANE_ASSIGN_OR_RETURN(page, Read(/*is_endless=*/!options_.until_now));
    }
  }

  absl::Status Deliver(const v1::ReadChangesResponse& page) {
    std::vector<std::string_view> events;
    std::string_view last_event;
    for (const v1::ChangeEvent& event : page.events()) {
      // Otherwise each stored position would be an event, which needs a new position.
      if (event.collection_id() == own_collection_) continue;
      events.emplace_back(event.document());
      last_event = event.resume_token();
    }
    TERRANE_RETURN_IF_ERROR(target_->Deliver(events));
    Advance(page);
    if (events.empty()) return absl::OkStatus();
    record_.last_event = last_event;
    has_unstored_events_ = true;
    delivered_ += static_cast<int64_t>(events.size());
    const auto lag = std::max(Clock::System()->Wall() - WallOfHybrid(record_.time), WallTime(0));
    progress_.Update(StrCat(Plural(delivered_, "event"), ", lag ", FormatMillis(static_cast<double>(lag.count()))));
    return absl::OkStatus();
  }

  void Advance(const v1::ReadChangesResponse& page) {
    record_.token = page.resume_token();
    record_.time = page.complete_time();
  }

  absl::Status StoreIfDue() {
    const std::chrono::milliseconds pause =
        has_unstored_events_ ? kBetweenPositionsWithEvents : kBetweenPositionsWithoutEvents;
    if (Now() < stored_at_ + pause) return absl::OkStatus();
    absl::Status status = records_.Store(record_);
    stored_at_ = Now();
    if (status.ok()) has_unstored_events_ = false;
    if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) && !absl::IsResourceExhausted(status))
      return status;
    Warn(std::string(MessageOf(status)));  // the old position loses nothing, so the stream continues
    return absl::OkStatus();
  }

  void Report() {
    progress_.Erase();
    const WallTime until = WallOfHybrid(record_.time);
    JsonObject object;
    object.Add("name", record_.name).Add("events", delivered_).Add("until_ms", int64_t{until.count()});
    cli_.Line(cli_.json ? object.Add("resume_token", record_.token).Finish()
                        : StrCat("delivered ", Plural(delivered_, "event"), ", up to ", UtcText(until),
                                 ". To continue, repeat the command"));
  }

  Cli& cli_;
  client::Client& client_;
  const StreamOptions& options_;
  const StreamAddress address_;
  v1::ReadChangesRequest request_;
  StreamRecords records_;
  ProgressLine progress_;
  std::unique_ptr<StreamTarget> target_;
  StreamRecord record_;     // has only positions that the target has acknowledged
  bool continues_ = false;  // the stream has a position from before the next page
  uint32_t own_collection_ = 0;
  MonotonicTime stored_at_;
  bool has_unstored_events_ = false;
  int64_t delivered_ = 0;
};

absl::StatusOr<int> RunStream(Cli& cli, const StreamOptions& options) {
  std::error_code error;
  const std::filesystem::path directory = std::filesystem::current_path(error);
  if (error) return FailedPrecondition("cannot find the current directory: ", error.message());
  TERRANE_ASSIGN_OR_RETURN(const StreamAddress address, ParseStreamAddress(options.to, directory));
  if (!address.IsKafka() && !options.kafka_settings.empty())
    return InvalidArgument("--kafka-settings needs --to kafka://HOST:PORT/TOPIC");
  if (options.name.size() > kLongestStreamName || !document::IsUtf8(options.name))
    return InvalidArgument("--name: expected up to ", kLongestStreamName, " bytes of UTF-8");
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesRequest request, FirstChangeRequest(options));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  NoteMissingCollection(cli, *client, options.scope);
  const InterruptWatch interrupts;
  TERRANE_RETURN_IF_ERROR(StreamRun(&cli, client.get(), &options, address, std::move(request)).Run());
  // A signal is the usual end of an endless stream.
  return options.until_now && Interrupted() != 0 ? 128 + Interrupted() : kExitOk;
}

}  // namespace

void AddStreamRunCommand(Command& group, Cli& cli) {
  const auto options = std::make_shared<StreamOptions>();
  Command& command = AddCommand(group, cli, "run", "Deliver changes until Ctrl-C; continue where the last run ended",
                                options, RunStream);
  command.Example("terrane stream run shop.orders --to orders.ndjson");
  command.Example("terrane stream run shop --to kafka://broker:9092/shop --full-document");
  command.Add("scope", &options->scope, "DATABASE.COLLECTION or DATABASE; without it, everything");
  command.Add("--to", &options->to, "A file, or kafka://HOST:PORT/TOPIC").Type("TARGET").Required();
  command.Add("--name", &options->name, "Name of the stream (default: that of the file or topic)");
  command.Add("--pipeline", &options->pipeline, "Stages that filter or change each event, such as $match");
  command.Add("--full-document", &options->full_document, "Events of updates carry the whole new document");
  command.Add("--since", &options->since, "A new stream begins in the past: 10m, or 2026-01-31T12:00:00Z");
  command.Add("--until-now", &options->until_now, "End when the changes up to now are delivered");
  command.Add("--kafka-settings", &options->kafka_settings, "Lines NAME=VALUE for librdkafka, as for TLS and SASL")
      .Type("FILE");
  command.Add("--relaxed", &options->relaxed, "Plain numbers and dates (default)");
  command.Add("--canonical", &options->canonical, "Extended JSON that keeps every type");
}

}  // namespace terrane::tools
