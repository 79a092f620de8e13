#include "cluster/access/audit_log.h"

#include <google/protobuf/util/json_util.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/time/time.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "document/extended_json.h"
#include "net/frames/call.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::access {
namespace {

using workload::Excerpt;

constexpr size_t kAuditFileBytes = size_t{64} << 20;
constexpr size_t kOldAuditFiles = 9;
constexpr size_t kLargestArguments = 8192;
constexpr size_t kLongestResult = 1000;
// Another proxy may have undone a change. So its repetition counts as idle only for this time after its line.
constexpr std::chrono::seconds kTimeOfRepetitions{1};

document::Builder AuditEvent(std::string_view event, const Actor& actor, std::string_view command) {
  const absl::Time now = absl::FromUnixMillis(Clock::System()->Wall().count());
  document::Builder line;
  line.Append("time", absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", now, absl::UTCTimeZone())).Append("event", event);
  line.Append("user", Excerpt(actor.user)).Append("client", actor.client).Append("command", Excerpt(command));
  if (actor.request != 0) line.Append("request", frames::RequestIdText(actor.request));
  return line;
}

void AppendResult(const absl::Status& result, document::Builder* line) {
  line->Append("result", absl::StatusCodeToString(result.code()));
  if (!result.ok()) line->Append("message", Excerpt(MessageOf(result), kLongestResult));
}

void AppendLeftOut(int64_t lines, document::Builder* line) {
  if (lines > 0) line->Append("left_out_before", lines);
}

// The same for the attempts of one command, and for its repetitions.
std::string WithoutRequestId(const google::protobuf::Message& request) {
  const std::unique_ptr<google::protobuf::Message> copy(request.New());
  copy->CopyFrom(request);
  for (const char* const name : {"request_id", "change_id"}) {
    if (const auto* const field = copy->GetDescriptor()->FindFieldByName(name))
      copy->GetReflection()->ClearField(copy.get(), field);
  }
  return copy->SerializeAsString();
}

// Clears the fields that hold secrets or data, and shortens long lists.
void Redact(google::protobuf::Message* message) {
  constexpr int kLongestList = 20;
  const google::protobuf::Reflection& reflection = *message->GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(*message, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->name() == "password") {
      reflection.SetString(message, field, "(hidden)");
    } else if (field->name() == "keys" || field->name() == "sha1_keys" || field->name().ends_with("credentials") ||
               field->name() == "custom_data" || field->name() == "request_id" || field->name() == "chunks" ||
               field->name() == "targets" || field->name().ends_with("_files")) {
      reflection.ClearField(message, field);
    } else if (field->is_repeated()) {
      const bool of_roles = field->message_type() == v1::UserRole::descriptor();
      while (!of_roles && reflection.FieldSize(*message, field) > kLongestList) reflection.RemoveLast(message, field);
      for (int i = 0; field->message_type() != nullptr && i < reflection.FieldSize(*message, field); ++i)
        Redact(reflection.MutableRepeatedMessage(message, field, i));
    } else if (field->message_type() != nullptr) {
      Redact(reflection.MutableMessage(message, field));
    } else if (field->cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_STRING) {
      const std::string text = reflection.GetString(*message, field);
      const bool bytes = field->type() == google::protobuf::FieldDescriptor::TYPE_BYTES;
      reflection.SetString(message, field, bytes ? text.substr(0, kLargestArguments / 8) : Excerpt(text));
    }
  }
}

void AppendArguments(const google::protobuf::Message& request, document::Builder* line) {
  const std::unique_ptr<google::protobuf::Message> copy(request.New());
  copy->CopyFrom(request);
  Redact(copy.get());
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  const bool printed = google::protobuf::util::MessageToJsonString(*copy, &json, options).ok();
  const absl::StatusOr<std::string> bson = document::DocumentFromJson(json, document::JsonMode::kQuery);
  if (printed && bson.ok() && json.size() <= kLargestArguments) {
    line->AppendDocument("arguments", *bson);
  } else {
    line->Append("arguments", Excerpt(json, kLargestArguments));
  }
}

}  // namespace

absl::Status AuditLog::Check() const {
  std::error_code error;
  const std::filesystem::path path =
      std::filesystem::exists(file_, error) ? file_ : std::filesystem::absolute(file_, error).parent_path();
  if (std::filesystem::is_directory(file_, error))
    return InvalidArgument("the audit log ", file_.native(), " is a directory");
  if (file_.empty() || ::access(path.c_str(), W_OK) == 0) return absl::OkStatus();
  return InvalidArgument("cannot write the audit log ", file_.native(), ": ", std::strerror(errno));
}

AuditLog::Command AuditLog::Began(const Actor& actor, std::string_view name, const google::protobuf::Message& request,
                                  Effect effect) {
  if (file_.empty()) return {};
  document::Builder line = AuditEvent("command", actor, name);
  AppendArguments(request, &line);
  return Begin(actor, name, effect == Effect::kOnce ? WithoutRequestId(request) : "", std::move(line), effect);
}

AuditLog::Command AuditLog::Began(const Actor& actor, std::string_view name, std::string_view arguments,
                                  Effect effect) {
  if (file_.empty()) return {};
  document::Builder line = AuditEvent("command", actor, name);
  const std::string json = document::ToRelaxedJson(arguments);
  json.size() <= kLargestArguments ? line.AppendDocument("arguments", arguments)
                                   : line.Append("arguments", Excerpt(json, kLargestArguments));
  return Begin(actor, name, arguments, std::move(line), effect);
}

AuditLog::Command AuditLog::Begin(const Actor& actor, std::string_view name, std::string_view given,
                                  document::Builder line, Effect effect) {
  Command command{.effect = effect,
                  .user = std::string(actor.user),
                  .client = std::string(actor.client),
                  .name = std::string(name),
                  .request = actor.request,
                  .fingerprint = absl::HashOf(actor.user, name, given),
                  .line = std::move(line)};
  {
    const MutexLock lock(budget_mutex_);
    command.is_announced = idle_commands_.Take(command.user, clock_.Now());
    if (command.is_announced) AppendLeftOut(idle_commands_.TakeLeftOut(command.user), &command.line);
  }
  if (command.is_announced) Write(command.line);
  return command;
}

bool AuditLog::IsNews(const Command& command, const absl::Status& result) {
  if (command.effect == Effect::kNone || (!MayHaveTakenEffect(result) && !command.is_partly_done)) return false;
  const size_t change = absl::HashOf(command.fingerprint, result.code());
  const MonotonicTime now = clock_.Now();
  if (command.effect == Effect::kOnce && change == last_change_ && now < last_change_at_ + kTimeOfRepetitions)
    return false;
  last_change_ = change;
  last_change_at_ = now;
  return true;
}

void AuditLog::Ended(Command command, const absl::Status& result) {
  if (file_.empty()) return;
  {
    const MutexLock lock(budget_mutex_);
    const bool is_news = IsNews(command, result);
    if (command.is_announced) {
      if (is_news) idle_commands_.GiveBack(command.user);
    } else if (is_news) {
      AppendLeftOut(idle_commands_.TakeLeftOut(command.user), &command.line);
    } else {
      return idle_commands_.NoteLeftOut(command.user);
    }
  }
  if (!command.is_announced) Write(command.line);
  document::Builder line = AuditEvent("result", {command.user, command.client, command.request}, command.name);
  AppendResult(result, &line);
  Write(line);
}

void AuditLog::LoggedIn(const Actor& actor, std::string_view mechanism) {
  const std::string from = StrCat(actor.client.substr(0, actor.client.rfind(':')), " ", actor.user);
  document::Builder line = AuditEvent("login", actor, "Login");
  line.Append("mechanism", mechanism);
  {
    const MutexLock lock(budget_mutex_);
    if (!logins_.Take(from, clock_.Now())) return logins_.NoteLeftOut(from);
    AppendLeftOut(logins_.TakeLeftOut(from), &line);
  }
  Write(line);
}

void AuditLog::Accessed(const Actor& actor, std::string_view command, std::string_view place) {
  Write(AuditEvent("access", actor, command).Append("place", Excerpt(place.empty() ? "*" : place, kLongestResult)));
}

void AuditLog::Refused(const Actor& actor, std::string_view command, const absl::Status& why) {
  const std::optional<int64_t> left_out = refusals_.Take(clock_.Now());
  if (!left_out) return;
  document::Builder line = AuditEvent(absl::IsPermissionDenied(why) ? "denied" : "login_refused", actor, command);
  AppendResult(why, &line);
  AppendLeftOut(*left_out, &line);
  Write(line);
}

void AuditLog::Write(const document::Builder& event) {
  if (file_.empty()) return;
  const std::string line = document::ToRelaxedJson(event.Finish());
  MutexLock lock(mutex_);
  failure_ = absl::OkStatus();
  try {  // spdlog throws if the file cannot be opened
    if (logger_ == nullptr) {
      spdlog::file_event_handlers handlers;
      handlers.after_open = [](const spdlog::filename_t&, std::FILE* file) { fchmod(fileno(file), S_IRUSR | S_IWUSR); };
      logger_ = std::make_shared<spdlog::logger>("audit", std::make_shared<spdlog::sinks::rotating_file_sink_st>(
                                                              file_, kAuditFileBytes, kOldAuditFiles, false, handlers));
      logger_->set_pattern("%v");
      logger_->flush_on(spdlog::level::info);
      logger_->set_error_handler([this](const std::string& why) {
        mutex_.AssumeHeld();
        failure_ = Internal(why);
      });
    }
    logger_->info(spdlog::string_view_t(line));
  } catch (const spdlog::spdlog_ex& error) {
    failure_ = Internal(error.what());
  }
  if (failure_.ok()) return;
  logger_.reset();
  LogError("audit", "cannot write the audit log", {{"status", failure_}, {"event", line}});
}

}  // namespace terrane::access
