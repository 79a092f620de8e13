// terrane stream run
#include "common/base/hybrid_clock.h"
#include "common/base/progress.h"
#include "common/base/time_text.h"
#include "common/runtime/process.h"
#include "document/utf8.h"
#include "tools/commands/data/cli_changes.h"
#include "tools/commands/data/cli_stream.h"
#include "tools/interrupt.h"
#include "tools/json.h"
#include "tools/streams/stream_file.h"
#include "tools/streams/stream_kafka.h"
#include "tools/streams/stream_run.h"

namespace terrane::tools {
namespace {

constexpr size_t kLongestStreamName = 255;

struct StreamOptions : ChangeOptions {
  std::string to, name, kafka_settings;
  bool key_with_collection = false;
};

std::string ShapeOfEvents(const StreamOptions& options) {
  return StrCat(options.IsCanonical() ? "--canonical" : "--relaxed", options.full_document ? " --full-document" : "",
                options.key_with_collection ? " --key-with-collection" : "",
                options.pipeline.empty() ? "" : " --pipeline ", options.pipeline);
}

// Runs a stream with the options of the command line, and prints what it does.
class StreamCommand {
 public:
  StreamCommand(Cli* cli, client::Client* client, const StreamOptions* options, StreamAddress address)
      : cli_(*cli),
        client_(*client),
        options_(*options),
        address_(std::move(address)),
        progress_(cli->err, cli->err_is_terminal, !cli->json) {}

  absl::Status Run(v1::ReadChangesRequest request) {
    StreamRun::Options stream{
        .request = std::move(request), .is_named = !options_.name.empty(), .is_file = !address_.IsKafka()};
    stream.record.name = stream.is_named ? options_.name : address_.DefaultName();
    stream.record.scope = options_.scope;
    stream.record.target = address_.Text();
    stream.record.options = ShapeOfEvents(options_);
    TERRANE_ASSIGN_OR_RETURN(stream.end, EndOfChanges(cli_, client_, options_));
    TERRANE_ASSIGN_OR_RETURN(const auto target, OpenTarget());
    StreamRecords records(&client_, cli_.Call());
    StreamRun run(&records, target.get(), std::move(stream),
                  {.read = std::bind_front(AwaitChanges, std::ref(cli_), std::ref(client_)),
                   .cancelled = [] { return Interrupted() != 0; },
                   .warn = std::bind_front(&StreamCommand::Warn, this),
                   .began = std::bind_front(&StreamCommand::ShowBeginning, this),
                   .delivered = std::bind_front(&StreamCommand::ShowProgress, this)});
    TERRANE_RETURN_IF_ERROR(run.Run());
    Report(run.record(), run.delivered());
    return absl::OkStatus();
  }

 private:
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
                                      .key_with_collection = options_.key_with_collection,
                                      .patience = cli_.Deadline(),
                                      .is_endless = !options_.until_now && !cli_.deadline,
                                      .cancelled = [] { return Interrupted() != 0; },
                                      .warn = [this](const std::string& text) { Warn(text); }});
  }

  void ShowBeginning(const StreamRecord& record, bool continues) {
    if (cli_.json) return;
    progress_.Keep(StrCat("stream ", record.name, continues ? " continues" : " begins", ": ", ScopeText(record.scope),
                          " -> ", record.target,
                          continues && !options_.since.empty() ? "; --since counts only for a new stream" : ""));
  }

  void ShowProgress(const StreamRecord& record, int64_t events) {
    const auto lag = std::max(Clock::System()->Wall() - WallOfHybrid(record.time), WallTime(0));
    progress_.Update(StrCat(Plural(events, "event"), ", lag ", FormatMillis(static_cast<double>(lag.count()))));
  }

  void Report(const StreamRecord& record, int64_t events) {
    progress_.Erase();
    const WallTime until = WallOfHybrid(record.time);
    JsonObject object;
    object.Add("name", record.name).Add("events", events).Add("until_ms", int64_t{until.count()});
    cli_.Line(cli_.json ? object.Add("resume_token", record.token).Finish()
                        : StrCat("delivered ", Plural(events, "event"), ", up to ", UtcText(until),
                                 ". To continue, repeat the command"));
  }

  Cli& cli_;
  client::Client& client_;
  const StreamOptions& options_;
  const StreamAddress address_;
  ProgressLine progress_;
};

absl::StatusOr<int> RunStream(Cli& cli, const StreamOptions& options) {
  std::error_code error;
  const std::filesystem::path directory = std::filesystem::current_path(error);
  if (error) return FailedPrecondition("cannot find the current directory: ", error.message());
  TERRANE_ASSIGN_OR_RETURN(const StreamAddress address, ParseStreamAddress(options.to, directory));
  if (!address.IsKafka() && options.key_with_collection)
    return InvalidArgument("--key-with-collection needs --to kafka://HOST:PORT/TOPIC");
  if (!address.IsKafka() && !options.kafka_settings.empty())
    return InvalidArgument("--kafka-settings needs --to kafka://HOST:PORT/TOPIC");
  if (options.name.size() > kLongestStreamName || !document::IsUtf8(options.name))
    return InvalidArgument("--name: expected up to ", kLongestStreamName, " bytes of UTF-8");
  TERRANE_ASSIGN_OR_RETURN(v1::ReadChangesRequest request, FirstChangeRequest(options));
  TERRANE_ASSIGN_OR_RETURN(const auto client, cli.Connect());
  NoteMissingCollection(cli, *client, options.scope);
  const InterruptWatch interrupts;
  TERRANE_RETURN_IF_ERROR(StreamCommand(&cli, client.get(), &options, address).Run(std::move(request)));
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
  command.Add("--key-with-collection", &options->key_with_collection, "For a compacted topic with several collections");
  command.Add("--kafka-settings", &options->kafka_settings, "Lines NAME=VALUE for librdkafka, as for TLS and SASL")
      .Type("FILE");
  command.Add("--relaxed", &options->relaxed, "Plain numbers and dates (default)");
  command.Add("--canonical", &options->canonical, "Extended JSON that keeps every type");
}

}  // namespace terrane::tools
