#include "proxy/mongo/read/change_stream.h"

#include <algorithm>

#include "common/limits/feature_level.h"
#include "document/limits.h"
#include "document/pipeline/pipeline.h"
#include "net/rpc/status.h"
#include "proxy/changes/change_position.h"
#include "proxy/changes/change_streams.h"
#include "proxy/changes/event_fragments.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/protocol/cluster_time.h"
#include "proxy/mongo/rehearsal/checks.h"

namespace terrane::mongo {
namespace {

constexpr std::string_view kChangeStream = "$changeStream";
constexpr std::chrono::milliseconds kUsualWaitForEvents(1000);
constexpr std::chrono::milliseconds kMostWaitForEvents(60'000);

// Reads {_data: "..."}. Empty: the field is missing.
std::string ReadChangeToken(Arguments& options, std::string_view name) {
  if (!options.Any(name)) return "";
  const auto data = FindDirect(options.Document(name), "_data");
  const auto position = proxy::ParseChangeToken(data && data->type() == Type::kString ? data->AsString() : "");
  if (!position.ok()) {
    options.Fail(WithCode(Annotate(position.status(), name), Code::kFailedToParse));
    return "";
  }
  if (name == "resumeAfter" && proxy::FollowsInvalidate(*position))
    options.Fail(
        Error(Code::kInvalidResumeToken, "resumeAfter cannot continue after an invalidate event; use startAfter"));
  return proxy::TokenOf(*position);
}

void ReadStartOfStream(Arguments& options, v1::ReadChangesRequest* request) {
  const std::string resume = ReadChangeToken(options, "resumeAfter");
  const std::string after = ReadChangeToken(options, "startAfter");
  const std::optional<ValueView> time = options.Any("startAtOperationTime");
  if (time && time->type() != Type::kTimestamp)
    options.Fail(Error(Code::kTypeMismatch, "field '$changeStream.startAtOperationTime' must be a timestamp"));
  if ((resume.empty() ? 0 : 1) + (after.empty() ? 0 : 1) + (time ? 1 : 0) > 1)
    options.Fail(Error(Code::kBadValue, "give only one of resumeAfter, startAfter and startAtOperationTime"));
  request->set_resume_token(resume + after);
  if (time) request->set_start_time(std::max<uint64_t>(HybridTimeOf(time), 1));
}

absl::StatusOr<std::string> ScopeOfStream(const Command& command, bool of_cluster) {
  const std::string_view database = command.request.database;
  if (of_cluster != (database == "admin") || (of_cluster && !command.value.IsNumber())) {
    return Error(Code::kInvalidNamespace,
                 "allChangesForCluster needs {aggregate: 1} on the database admin, which has no other change streams");
  }
  if (database == "config") return Error(Code::kInvalidNamespace, "the database config has no change streams");
  if (of_cluster) return "";
  return command.value.IsNumber() ? std::string(database) : command.collection;
}

absl::StatusOr<v1::ReadChangesRequest> RequestOfStream(const Command& command, std::string_view pipeline) {
  const ValueView operand = FirstField(FirstField(pipeline).value.AsDocument()).value;
  if (operand.type() != Type::kDocument) return Error(Code::kTypeMismatch, "$changeStream needs an object");
  Arguments options(kChangeStream, operand.AsDocument());
  v1::ReadChangesRequest request;
  ReadStartOfStream(options, &request);
  const std::string_view full = options.Text("fullDocument");
  request.set_each_write(command.FollowsMongoDb() &&
                         command.shared.proxy.routes->Get()->feature_level() >= kVersion02Level);
  request.set_joins_key_changes(request.each_write());
  request.set_without_internal(command.FollowsMongoDb());
  const bool has_documents = full == "updateLookup" || full == "whenAvailable" || full == "required";
  request.set_look_up(request.each_write() && full == "updateLookup");
  request.set_full_document(has_documents && !request.look_up());
  request.set_only_with_images(request.each_write() && full == "whenAvailable");
  if (!has_documents && !full.empty() && full != "default") {
    options.Fail(Error(Code::kBadValue, "field '$changeStream.fullDocument' is '", full,
                       "'; expected default, updateLookup, whenAvailable or required"));
  }
  if (const std::string_view before = options.Text("fullDocumentBeforeChange");
      before == "whenAvailable" || before == "required") {
    request.set_pre_images(before == "required" ? v1::ReadChangesRequest::REQUIRED
                                                : v1::ReadChangesRequest::WHEN_AVAILABLE);
  } else if (!before.empty() && before != "off") {
    options.Fail(Error(Code::kBadValue, "field '$changeStream.fullDocumentBeforeChange' is '", before,
                       "'; expected off, whenAvailable or required"));
  }
  request.set_expanded(options.Flag("showExpandedEvents"));
  options.Fail(RefuseView(command));
  const bool of_cluster = options.Flag("allChangesForCluster");
  TERRANE_RETURN_IF_ERROR(options.Finish());
  TERRANE_ASSIGN_OR_RETURN(*request.mutable_scope(), ScopeOfStream(command, of_cluster));
  ArrayBuilder stages;
  bool first = true;
  for (const Field& element : Fields(pipeline)) {
    if (std::exchange(first, false)) continue;
    stages.Add(element.value);
    const std::string_view name =
        element.value.type() == Type::kDocument ? FirstField(element.value.AsDocument()).name : "";
    if (!name.empty() && name != proxy::kSplitStage && std::ranges::count(query::StageNames(), name) == 0)
      return Error(Code::kUnrecognizedStage, "Unrecognized pipeline stage name: '", name, "'");
    if (static_cast<size_t>(stages.size()) > query::kMaxStages) break;  // the engine refuses them
  }
  if (stages.size() > 0) request.set_pipeline(stages.Finish());
  return request;
}

absl::Status WithCodeOfStream(const absl::Status& status) {
  if (absl::IsOutOfRange(status)) return WithCode(status, Code::kChangeStreamHistoryLost);
  return rpc::ReasonOf(status) == v1::ErrorDetail::BAD_UPDATE ? WithCode(status, Code::kChangeStreamFatalError)
                                                              : status;
}

// Keeps the events that fit into one answer.
absl::Status CutToBatch(int64_t batch_size, v1::ReadChangesResponse* page) {
  size_t bytes = 0;
  int fitting = 0;
  for (; fitting < page->events_size() && fitting < batch_size; ++fitting) {
    bytes += page->events(fitting).document().size();
    if (bytes > document::kMaxDocumentBytes) break;
  }
  if (fitting == page->events_size()) return absl::OkStatus();
  if (fitting == 0) {
    return Error(Code::kBsonObjectTooLarge, "an event has ", bytes,
                 " bytes, more than a document may have; remove large fields with $project, or end the pipeline with ",
                 proxy::kSplitStage);
  }
  page->mutable_events()->DeleteSubrange(fitting, page->events_size() - fitting);
  page->set_resume_token(page->events(fitting - 1).resume_token());
  page->set_ended(false);
  return absl::OkStatus();
}

// Reads the next batch, and moves the request to its end.
Task ReadChangeBatch(Command& command, int64_t batch_size, v1::ReadChangesRequest* request,
                     v1::ReadChangesResponse* page) {
  // The user's roles may have changed since the last batch.
  TERRANE_CO_RETURN_IF_ERROR(
      command.Require(access::Need::On(request->scope(), access::action::kFind | access::action::kChangeStream)));
  request->set_limit(static_cast<int32_t>(std::clamp<int64_t>(batch_size, 1, INT32_MAX)));
  const absl::Status status = co_await CallbackOnLoop(
      [&](frames::Done done) { command.shared.proxy.changes->Read(command.call(), request, page, std::move(done)); });
  if (!status.ok()) co_return WithCodeOfStream(status);
  if (batch_size == 0 && !page->events().empty()) {
    page->Clear();
    page->set_resume_token(request->start_time() != 0 ? proxy::TokenOf({request->start_time(), "", 0})
                                                      : request->resume_token());
  }
  TERRANE_CO_RETURN_IF_ERROR(CutToBatch(batch_size, page));
  request->clear_start_time();
  request->set_resume_token(page->resume_token());
  co_return absl::OkStatus();
}

void AppendChangeBatch(Command& command, std::string_view name, const v1::ReadChangesResponse& page, int64_t id) {
  command.NoteBatch(id, page.events_size());
  ArrayBuilder events;
  for (const v1::ChangeEvent& event : page.events()) events.AddDocument(event.document());
  Builder cursor = Object(name, events);
  cursor.Append("postBatchResumeToken", Object("_data", page.resume_token()));
  command.reply.Append("cursor", cursor.Append("id", id).Append("ns", command.collection));
}

}  // namespace

bool IsChangeStream(std::string_view pipeline) {
  const ValueView first = FirstField(pipeline).value;
  return first.type() == Type::kDocument && FirstField(first.AsDocument()).name == kChangeStream;
}

Task OpenChangeStream(Command& command, std::string_view pipeline, AskedCollation collation,
                      const CursorOptions& options) {
  if (command.transaction != nullptr)
    co_return Error(Code::kOperationNotSupportedInTransaction,
                    "$changeStream cannot run in a transaction or at a snapshot");
  const std::string_view level = Arguments("readConcern", command.arguments.Document("readConcern")).Text("level");
  if (!level.empty() && level != "majority")
    co_return Error(Code::kInvalidOptions, "readConcern.level is '", level, "'; a change stream needs majority");
  absl::StatusOr<v1::ReadChangesRequest> request = RequestOfStream(command, pipeline);
  if (!request.ok()) co_return request.status();
  if (!request->pipeline().empty()) request->set_pipeline(WithCollation(collation, request->pipeline()));
  v1::ReadChangesResponse page;
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadChangeBatch(command, options.batch_size, &*request, &page));
  absl::StatusOr<int64_t> id = 0;
  if (!page.ended()) {
    auto cursor = std::make_shared<Cursor>();
    cursor->collection = command.collection;
    cursor->session = command.session;
    cursor->user = command.user();
    cursor->changes_memory = std::make_unique<Budget::Share>(&command.shared.cursor_memory);
    if (!cursor->changes_memory->Resize(static_cast<int64_t>(request->pipeline().size())))
      co_return Error(Code::kExceededMemoryLimit, "the open cursors of this proxy hold too much memory");
    cursor->changes = std::make_shared<v1::ReadChangesRequest>(*std::move(request));
    id = command.shared.cursors.Add(cursor, Clock::System()->Now());
  }
  if (id.ok()) AppendChangeBatch(command, "firstBatch", page, *id);
  co_return id.status();
}

Task AnswerWithMoreChanges(Command& command, int64_t id, Cursor* cursor, int64_t batch_size) {
  cursor->changes->set_max_wait_ms(
      std::min(command.wait_time.value_or(kUsualWaitForEvents), kMostWaitForEvents).count());
  v1::ReadChangesResponse page;
  const absl::Status status = co_await ReadChangeBatch(command, batch_size, cursor->changes.get(), &page);
  const bool stays_open = status.ok() && !page.ended();
  if (stays_open) {
    command.shared.cursors.GiveBack(id, Clock::System()->Now());
  } else {
    command.shared.cursors.Kill(id);
  }
  if (status.ok()) AppendChangeBatch(command, "nextBatch", page, stays_open ? id : 0);
  co_return status;
}

absl::Status CheckChangeStream(const Command& command, std::string_view pipeline) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ReadChangesRequest request, RequestOfStream(command, pipeline));
  return CheckStagesOfStream(request.pipeline());
}

}  // namespace terrane::mongo
